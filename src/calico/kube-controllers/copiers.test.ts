import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { NAMESPACE_PROFILE_PREFIX, workloadEndpoints } from "../resources/workloads.ts";
import { Copiers } from "./copiers.ts";

test("the endpoint of a pod that is gone waits two minutes for the CNI plugin, and is then deleted", async () => {
  const [api, clock] = [new MemoryApi(), new SimulatedClock()];
  const spec = { orchestrator: "k8s", pod: "gone", profiles: [`${NAMESPACE_PROFILE_PREFIX}x`] };
  await api.create({ ...workloadEndpoints, namespace: "x" }, { metadata: { name: "e" }, spec });
  await using stack = new AsyncDisposableStack();
  const copiers = new Copiers(api, api, { enabled: ["workloadendpoint"], clock });
  stack.defer(() => copiers.stop());
  clock.advance(500_000);
  await copiers.start();
  async function countAfter(milliseconds: number): Promise<number> {
    await api.idle();
    clock.advance(milliseconds);
    await api.idle();
    return api.all(workloadEndpoints).length;
  }
  expect(await countAfter(119_999)).toBe(1);
  expect(await countAfter(1)).toBe(0);
});
