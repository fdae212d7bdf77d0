import { describe, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { applyStrategicMergePatch } from "../../api/patch/strategic.ts";
import { resizeEvaluatedCondition } from "../../api/rules/deferred-resize.ts";
import { messageSchema } from "../../api/schema.ts";
import { conflict, forbidden, notFound, serviceUnavailable } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { CONFIG_SOURCE_ANNOTATION } from "../../pod/labels.ts";
import { makePod } from "../../pod/testing.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { type AdaptStatus, StatusManager } from "./status-manager.ts";

const target = { group: "", resource: "pods" };
const running: core.PodStatus = { phase: "Running", podIP: "10.0.0.2" };
const pending: core.PodStatus = { phase: "Pending" };

const apiPod = (uid = "u1", status = pending): core.Pod => ({
  ...makePod({}, { uid, resourceVersion: "10" }),
  status,
});
const staticPod = makePod(
  {},
  { uid: "static", annotations: { [CONFIG_SOURCE_ANNOTATION]: "file" } },
);

/** An API server with one pod, whose requests a test can delay or fail. */
class OnePodApi {
  pod: core.Pod | undefined;
  patchError: Error | undefined;
  readError: Error | undefined;
  /** The numbers of requests, also of failed ones. */
  patches = 0;
  reads = 0;
  #response: Promise<void> | undefined;

  constructor(pod: core.Pod | undefined) {
    this.pod = pod;
  }

  /** Writes the status as another client, and returns the pod as a watch shows it. */
  write(status: object): core.Pod {
    const metadata = { resourceVersion: String(Number(this.pod!.metadata.resourceVersion) + 1) };
    const schema = messageSchema("k8s.io.api.core.v1.Pod");
    this.pod = applyStrategicMergePatch(this.pod, { metadata, status }, schema) as core.Pod;
    return this.pod;
  }

  /** Patches take effect at once, but their responses wait for the returned function. */
  delayResponses(): () => Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#response = promise;
    return () => {
      resolve();
      return nextTurn();
    };
  }

  async get(): Promise<core.Pod> {
    this.reads++;
    if (this.readError) throw this.readError;
    if (!this.pod) throw notFound(target, "p");
    return this.pod;
  }

  async patch(_: unknown, __: unknown, body: core.Pod): Promise<core.Pod> {
    this.patches++;
    try {
      if (this.patchError) throw this.patchError;
      if (!this.pod) throw notFound(target, "p");
      if (body.metadata.uid !== this.pod.metadata.uid) throw conflict(target, "p", "another UID");
      return this.write(body.status!);
    } finally {
      await this.#response;
    }
  }
}

function start(inApi: core.Pod | undefined, adapt?: AdaptStatus) {
  const api = new OnePodApi(inApi);
  const clock = new SimulatedClock();
  const lines: string[] = [];
  const record = (message: string) => void lines.push(message);
  const log = { info: record, warn: record, error: record };
  const manager = new StatusManager(api as unknown as ApiTransport, log, clock, adapt);
  const report = (...args: Parameters<StatusManager["set"]>) => {
    manager.set(...args);
    return nextTurn();
  };
  const advance = (ms: number) => {
    clock.advance(ms);
    return nextTurn();
  };
  return { api, clock, lines, manager, report, advance };
}

/** Longer than any delay between two attempts. */
const MINUTE = 60_000;

describe("a pod's status", () => {
  const pod = apiPod();

  test("is written once for several changes at a time, and not again while it stays the same", async () => {
    const { api, manager, report } = start(pod);
    manager.set(pod, { ...pending, message: "starting" });
    await report(pod, running);
    await report(pod, { ...running });
    expect([api.pod?.status, api.patches]).toEqual([running, 1]);
  });

  test("that changes during a write is sent after it, and a flush waits for both", async () => {
    const { api, manager, report } = start(pod);
    const respond = api.delayResponses();
    await report(pod, running);
    await report(pod, { phase: "Succeeded" });
    expect([api.patches, manager.isPublished("u1")]).toEqual([1, false]);
    const flushed = manager.waitForFlush("u1").then(() => api.pod?.status);
    await nextTurn();
    await respond();
    expect([await flushed, manager.isPublished("u1")]).toEqual([{ phase: "Succeeded" }, true]);
  });

  test("is not sent a second time for a watch event that arrives during its write", async () => {
    const { api, manager, report } = start(pod);
    const respond = api.delayResponses();
    await report(pod, running);
    manager.observeApiStatus(pod);
    await nextTurn();
    await respond();
    expect([api.pod?.status, api.patches]).toEqual([running, 1]);
  });

  test("is written as the node's adapter changes it", async () => {
    const { api, report } = start(pod, (_, status) => ({ ...status, podIP: "127.0.0.1" }));
    await report(pod, running);
    expect(api.pod?.status).toEqual({ phase: "Running", podIP: "127.0.0.1" });
  });

  test("is restored if it was overwritten just before the kubelet's own write", async () => {
    const { api, manager, report } = start(pod);
    await report(pod, running);
    api.write({ podIP: "10.9.9.9" });
    await report(pod, { ...running, message: "new" });
    manager.observeApiStatus(api.pod!);
    await nextTurn();
    expect(api.pod?.status).toEqual({ ...running, message: "new" });
  });

  test("is restored after the store went back to an older version", async () => {
    const { api, manager, report } = start(pod);
    await report(pod, running);
    manager.observeApiStatus(api.pod!);
    api.pod = pod;
    manager.observeApiStatus(pod);
    await nextTurn();
    expect(api.pod.status).toEqual(running);
  });

  test("stays published while other components change their own fields", async () => {
    const { api, manager, report } = start(pod);
    await report(pod, running);
    for (const nominatedNodeName of ["n1", "n2"]) {
      manager.observeApiStatus(api.write({ nominatedNodeName }));
      expect(manager.isPublished("u1")).toBe(true);
      await nextTurn();
    }
    expect(api.pod?.status).toEqual({ ...running, nominatedNodeName: "n2" });
  });

  test("keeps the terminal phase that another client has set", async () => {
    const { api, manager, report } = start(pod);
    const respond = api.delayResponses();
    await report(pod, running);
    manager.observeApiStatus(api.pod!);
    await respond();
    const failed = { phase: "Failed", reason: "Lost", message: "the node is gone" } as const;
    manager.observeApiStatus(api.write(failed));
    await nextTurn();
    await report(pod, { ...running });
    expect([api.pod?.status, api.patches]).toEqual([{ ...running, ...failed }, 1]);
  });

  test("is left alone until the kubelet has computed one", async () => {
    const { api, manager } = start(pod);
    manager.observeApiStatus(pod);
    manager.forget("u1");
    await manager.waitForFlush("u1");
    expect(api.patches).toBe(0);
  });

  test("removes the scheduler's evaluation of a resize once, even if the first write fails", async () => {
    const conditions = [resizeEvaluatedCondition];
    const evaluated = apiPod("u1", { ...running, conditions });
    const { api, manager, report, advance } = start(evaluated);
    api.patchError = serviceUnavailable("down");
    manager.set(evaluated, running, true);
    await report(evaluated, running);
    api.patchError = undefined;
    await advance(MINUTE);
    expect(api.pod?.status?.conditions ?? []).toEqual([]);
    api.write({ conditions });
    await report(evaluated, { ...running, message: "new" });
    expect(api.pod?.status?.conditions).toEqual(conditions);
  });
});

describe("a failed write", () => {
  const pod = apiPod();
  const denied = forbidden(target, "p", "denied");
  const down = serviceUnavailable("down");

  test("is repeated after a pause, with no other request, and the log has the failure and the recovery", async () => {
    const { api, lines, report, advance } = start(pod);
    api.patchError = down;
    await report(pod, running);
    expect(api.patches).toBe(1);
    api.patchError = undefined;
    await advance(MINUTE);
    expect([api.pod?.status, api.reads]).toEqual([running, 0]);
    expect(lines).toEqual(["Failed to update status for pod", "Updated status for pod"]);
  });

  test("waits longer each time, and briefly again after a success", async () => {
    const { api, clock, report, advance } = start(pod);
    api.patchError = down;
    await report(pod, running);
    for (let i = 0; i < 10; i++) await advance(MINUTE);
    expect(clock.nextTimerDelay).toBeGreaterThan(5000);
    api.patchError = undefined;
    const respond = api.delayResponses();
    await advance(MINUTE);
    api.patchError = down;
    await report(pod, { phase: "Succeeded" });
    await respond();
    expect(clock.nextTimerDelay).toBeLessThan(1000);
  });

  test.each<[string, Partial<OnePodApi>]>([
    ["was deleted", { pod: undefined }],
    ["was replaced by one of the same name", { pod: apiPod("u2") }],
    ["was replaced by one on another node", { patchError: denied, readError: denied }],
    ["was deleted, and the node has lost its access", { patchError: denied, pod: undefined }],
  ])("is given up if the pod %s", async (_, state) => {
    const { api, manager, report, advance } = start(pod);
    Object.assign(api, state);
    await report(pod, running);
    await advance(MINUTE);
    expect(api.patches).toBe(1);
    await manager.waitForFlush("u1");
  });

  test.each<[string, Partial<OnePodApi>]>([
    ["still exists", { patchError: denied }],
    ["cannot be read for now", { patchError: denied, readError: down }],
  ])("is repeated after a refusal if the pod %s", async (_, state) => {
    const { api, report, advance } = start(pod);
    Object.assign(api, state);
    await report(pod, running);
    api.patchError = undefined;
    await advance(MINUTE);
    expect(api.pod?.status).toEqual(running);
  });

  test("is given up when the pod is forgotten, which does not hinder a pod with the same UID", async () => {
    const { api, manager, report, advance } = start(pod);
    api.patchError = down;
    await report(pod, { phase: "Failed" });
    manager.forget("u1");
    api.patchError = undefined;
    await advance(MINUTE);
    expect(api.pod?.status).toEqual(pending);
    await report(pod, running);
    expect(api.pod?.status).toEqual(running);
  });

  test("is still repeated in the first second of a shutdown", async () => {
    const { api, manager, report, advance } = start(pod);
    api.patchError = down;
    await report(pod, running);
    const stopped = manager.stop();
    await nextTurn();
    api.patchError = undefined;
    await advance(500);
    await stopped;
    expect(api.pod?.status).toEqual(running);
  });

  test("delays a shutdown by a second at most, and is not repeated after it", async () => {
    const { api, manager, report, advance } = start(pod);
    api.patchError = down;
    await report(pod, running);
    const stopped = manager.stop();
    await advance(1000);
    await stopped;
    api.patchError = undefined;
    await advance(MINUTE);
    expect(api.pod?.status).toEqual(pending);
  });
});

describe("a static pod's status", () => {
  const mirror = apiPod("m1");

  function startMirrored(inApi = mirror) {
    const started = start(inApi);
    started.manager.setMirrorPod(staticPod, inApi);
    return started;
  }

  test("waits for a mirror pod, and replaces the status that it has", async () => {
    const { api, manager, report } = start(undefined);
    await report(staticPod, running);
    manager.setMirrorPod(staticPod, undefined);
    expect([api.patches, manager.isPublished("static")]).toEqual([0, false]);
    api.pod = apiPod("m1", { phase: "Failed", reason: "Old" });
    manager.setMirrorPod(staticPod, api.pod);
    await nextTurn();
    expect(api.pod.status).toEqual(running);
  });

  test("is not written to a mirror pod that has it already, as after a restart of the kubelet", async () => {
    const { api, manager, report } = startMirrored(apiPod("m1", running));
    await report(staticPod, { ...running });
    expect([api.patches, manager.isPublished("static")]).toEqual([0, true]);
  });

  test("is not written to a mirror pod that was deleted", async () => {
    const { api, manager, report } = startMirrored();
    manager.setMirrorPod(staticPod, undefined);
    await report(staticPod, running);
    expect(api.patches).toBe(0);
  });

  test("is not written again for a late event of the mirror pod, or when the file is read again", async () => {
    const { api, manager, report } = startMirrored();
    await report(staticPod, running);
    manager.setMirrorPod(staticPod, mirror);
    manager.observeApiStatus(staticPod);
    await nextTurn();
    expect([api.pod?.status, api.patches]).toEqual([running, 1]);
  });

  test("is written in full to the next mirror pod", async () => {
    const { api, manager, report } = startMirrored();
    await report(staticPod, running);
    manager.setMirrorPod(staticPod, undefined);
    api.pod = apiPod("m2");
    manager.setMirrorPod(staticPod, api.pod);
    await nextTurn();
    expect(api.pod.status).toEqual(running);
  });

  test.each([
    ["succeeds", mirror],
    ["finds no pod", undefined],
  ])("reaches a mirror pod that is created during a write that %s", async (_, inApi) => {
    const { api, manager, report } = startMirrored();
    api.pod = inApi;
    const respond = api.delayResponses();
    await report(staticPod, running);
    api.pod = apiPod("m2");
    manager.setMirrorPod(staticPod, api.pod);
    await respond();
    expect(api.pod.status).toEqual(running);
  });

  test("is repeated until the node may access its mirror pod, but not once that is deleted", async () => {
    const { api, manager, report, advance } = startMirrored();
    api.patchError = api.readError = forbidden(target, "p", "no relationship found");
    await report(staticPod, running);
    await advance(MINUTE);
    expect(api.patches).toBe(2);
    manager.setMirrorPod(staticPod, undefined);
    await advance(MINUTE);
    expect(api.patches).toBe(2);
  });
});

test("where an init container runs again in a new sandbox, the rest of the status is still written", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const at = { ...pods, namespace: "default" };
  const spec = {
    restartPolicy: "OnFailure" as const,
    initContainers: [{ name: "init", image: "i" }],
    containers: [{ name: "c", image: "i" }],
  };
  const pod = await api.create<core.Pod>(at, { metadata: { name: "p" }, spec });
  const manager = new StatusManager(api, logger("kubelet"), new SimulatedClock());
  const report = async (state: core.ContainerState, ready: string) => {
    const init = { name: "init", image: "i", imageID: "", ready: false, restartCount: 0, state };
    manager.set(pod, {
      ...pod.status,
      initContainerStatuses: [init],
      conditions: [{ type: "Ready", status: ready }],
    });
    await manager.waitForFlush(pod.metadata.uid!);
  };
  try {
    await report({ terminated: { exitCode: 0 } }, "True");
    await report({ running: {} }, "False");
    const { status } = await api.get<core.Pod>({ ...at, name: "p" });
    expect(status).toMatchObject({
      conditions: [{ status: "False" }],
      initContainerStatuses: [{ state: { terminated: { exitCode: 0 } } }],
    });
  } finally {
    await manager.stop();
  }
});

test.each(["pod", "mirror pod"])(
  "whenever the status of a %s is overwritten, it is restored",
  async (kind) => {
    await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
    const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
    const at = { ...pods, namespace: "default", name: "p" };
    const stored = await api.create<core.Pod>(
      { ...pods, namespace: "default" },
      { metadata: { name: "p" }, spec: { containers: [{ name: "c", image: "i" }] } },
    );
    const annotations = { [CONFIG_SOURCE_ANNOTATION]: "file" };
    const pod =
      kind === "pod"
        ? stored
        : { ...stored, metadata: { ...stored.metadata, uid: "static", annotations } };
    const random = seeded();
    const watchEvents = [stored];
    const responses: (() => void)[] = [];
    let { resourceVersion } = stored.metadata;
    let lastWrite = Promise.resolve(stored);
    const write = (body: unknown): Promise<core.Pod> => {
      lastWrite = lastWrite.then(async () => {
        const written = await api.patch<core.Pod>(
          { ...at, subresource: "status" },
          "strategic",
          body,
        );
        if (written.metadata.resourceVersion !== resourceVersion) watchEvents.push(written);
        resourceVersion = written.metadata.resourceVersion;
        return written;
      });
      return lastWrite;
    };
    // A write is stored at once, but its response can arrive after later watch events.
    const patch = async (_: unknown, __: unknown, body: unknown): Promise<never> => {
      const written = write(body);
      await new Promise<void>((resolve) => responses.push(resolve));
      return written as Promise<never>;
    };
    const manager = new StatusManager({ ...api, patch }, logger("kubelet"), new SimulatedClock());
    const deliver = async (): Promise<void> => {
      const seen = random() < 0.6 ? watchEvents.shift() : void responses.shift()?.();
      if (seen && kind === "pod") manager.observeApiStatus(seen);
      else if (seen) manager.setMirrorPod(pod, seen);
      await nextTurn();
      await lastWrite;
    };
    const overwrites = [
      { conditions: [{ type: "Ready", status: "False" }] },
      { conditions: null },
      { phase: kind === "pod" ? "Pending" : "Failed" },
      { message: "wrong" },
    ];
    for (let round = 0; round < rounds(30); round++) {
      const status: core.PodStatus = {
        phase: "Running",
        message: `round ${round}`,
        conditions: [{ type: "Ready", status: "True" }],
      };
      manager.set(pod, status);
      for (let step = 0; step < 6; step++) {
        if (random() < 0.4)
          await write({ status: overwrites[Math.floor(random() * overwrites.length)] });
        await deliver();
      }
      while (watchEvents.length + responses.length > 0) await deliver();
      expect((await api.get<core.Pod>(at)).status).toMatchObject(status);
    }
    await manager.stop();
  },
);
