import { expect, test } from "bun:test";
import type { PersistentVolumeClaim } from "../api/gen/core/v1.ts";
import { InformerFactory } from "../client/informer.ts";
import { persistentVolumeClaims } from "../client/resources.ts";
import { realClock } from "../platform/time/clock.ts";
import { SchedulerInformers } from "./informers.ts";
import { cluster, defaultProfile, pod } from "./testing.ts";
import { VolumeBinding } from "./volume-binding.ts";

test("a scheduler that stops while it annotates a PVC does not wait for the volume", async () => {
  await using c = await cluster();
  const claim = await c.api.create<PersistentVolumeClaim>(
    { ...persistentVolumeClaims, namespace: "default" },
    { metadata: { name: "data" }, spec: {} },
  );
  await using informers = new InformerFactory(c.api);
  const sources = new SchedulerInformers(informers, defaultProfile.gates);
  const stop = new AbortController();
  const binding = new VolumeBinding(c.api, sources, realClock, stop.signal);
  const bound = binding.bind({ pod: pod("web"), node: "n1", bindings: [{ claim }] }, 1);
  stop.abort();
  await expect(bound).rejects.toThrow("the scheduler is shutting down");
});
