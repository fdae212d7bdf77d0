import { expect, spyOn, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isNotFound } from "../api/status.ts";
import { pods } from "../client/resources.ts";
import { logger } from "../platform/log.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { defaultGates } from "../testing/default-version.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { RunningClock } from "../testing/running-clock.ts";
import { until } from "../testing/until.ts";
import { MirrorPods } from "./config/mirror-pods.ts";
import { staticPod } from "./config/static-pod.ts";
import { MirrorPodReconciler } from "./mirrors.ts";
import { StatusManager } from "./pod/status-manager.ts";

const log = logger("mirrors-test");
const pod = staticPod(
  {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "s" },
    spec: { containers: [{ name: "c", image: "i" }] },
  },
  "n1",
  "s.yaml",
  defaultGates,
);
const target = { ...pods, namespace: "default", name: "s-n1" };

test("a failed create or delete of a mirror pod is retried", async () => {
  using clock = new RunningClock();
  const api = new MemoryApi();
  const statuses = new StatusManager(api, log, clock);
  const keeper = new MirrorPodReconciler(
    new MirrorPods(api, () => undefined, log),
    statuses,
    "n1",
    clock,
  );
  const refusals: string[] = [];
  api.beforeWrite = (verb) => {
    if (refusals.includes(verb)) return;
    refusals.push(verb);
    throw new Error(`no ${verb} yet`);
  };
  try {
    keeper.putStatic(pod);
    keeper.markSynced();
    const mirror = await until("the mirror pod", () => api.get<coreV1.Pod>(target));
    keeper.putMirror(mirror);
    keeper.deleteStatic(pod, Promise.resolve());
    await until("its deletion", () => api.get(target).then(() => false, isNotFound));
    expect(refusals).toContain("create");
    expect(refusals).toContain("delete");
  } finally {
    keeper.stop();
    await statuses.stop();
  }
});

test("a mirror pod stays until its static pod has stopped, and is not reused", async () => {
  using clock = new RunningClock();
  const api = new MemoryApi();
  const statuses = new StatusManager(api, log, clock);
  const keeper = new MirrorPodReconciler(
    new MirrorPods(api, () => undefined, log),
    statuses,
    "n1",
    clock,
  );
  const stopped = Promise.withResolvers<void>();
  try {
    keeper.putStatic(pod);
    keeper.markSynced();
    keeper.putMirror(await until("the mirror pod", () => api.get<coreV1.Pod>(target)));
    using deletions = spyOn(api, "delete");
    keeper.deleteStatic(pod, stopped.promise);
    keeper.putStatic(pod);
    await nextTurn();
    expect(deletions).not.toHaveBeenCalled();
    stopped.resolve();
    await until("its deletion", () => api.get(target).then(() => false, isNotFound));
  } finally {
    keeper.stop();
    await statuses.stop();
  }
});
