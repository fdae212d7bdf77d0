import { expect, test } from "bun:test";
import type { PersistentVolumeClaim } from "../api/gen/core/v1.ts";
import { Informer } from "../client/informer.ts";
import { persistentVolumeClaims } from "../client/resources.ts";
import { realClock } from "../platform/time/clock.ts";
import { cluster } from "./testing.ts";
import { VolumeBinding } from "./volume-binding.ts";

test("a scheduler that stops while it annotates a PVC does not wait for the volume", async () => {
  await using c = await cluster();
  const claim = await c.api.create<PersistentVolumeClaim>(
    { ...persistentVolumeClaims, namespace: "default" },
    { metadata: { name: "data" }, spec: {} },
  );
  await using claims = new Informer<PersistentVolumeClaim>(c.api, persistentVolumeClaims);
  const stop = new AbortController();
  const bound = new VolumeBinding(c.api, claims, realClock, stop.signal).bind([{ claim }], "n1", 1);
  stop.abort();
  await expect(bound).rejects.toThrow("the scheduler is shutting down");
});
