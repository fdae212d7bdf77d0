// @integration
import { expect, test } from "bun:test";
import { connectServices } from "../client/services.ts";
import { until } from "../testing/until.ts";
import { Cluster } from "./mod.ts";

const YEAR = 365 * 86_400_000;

test("an advance ends with its caller, and fails if the cluster stops", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const { clock } = await connectServices({ kubeconfig: await cluster.kubeconfig() });
  async function beginAdvance(signal?: AbortSignal): Promise<{ outcome: Promise<unknown> }> {
    const from = cluster.clock.now();
    const outcome = clock
      .advance({ milliseconds: BigInt(YEAR) }, { signal })
      .catch((error) => error);
    await until("the clock to move", () => cluster.clock.now() > from + 600_000);
    return { outcome };
  }
  const caller = new AbortController();
  await beginAdvance(caller.signal);
  caller.abort();
  await cluster.clock.advance(1);
  expect(cluster.clock.now()).toBeLessThan(Date.now() + YEAR / 2);

  const { outcome } = await beginAdvance();
  await cluster.stop();
  expect(await outcome).toBeInstanceOf(Error);
});
