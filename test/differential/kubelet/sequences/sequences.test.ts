// Runs generated pods under our kubelet on the embedded runtime, and under upstream's on containerd.
// The test holds each hook, start and stop signal open in turn. After every move, it compares the
// statuses and the order in which they changed, the endpoints, and what the containers have seen.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/ src/pod/
import { expect, test } from "bun:test";
import { seed } from "../../../../src/testing/seed.ts";
import { Findings } from "../../findings.ts";
import { cases } from "../../setup.ts";
import { NODE_IP } from "../kubelets.ts";
import { Comparison, type Result } from "./comparison.ts";
import { Journal } from "./journal.ts";
import { lacksNodes, startNodes } from "./nodes.ts";

const PODS_AT_ONCE = 30;
const count = cases(30, 300);

/** Upstream has races of its own, so a pod that differs is judged by two of three runs. */
async function usualResult(comparison: Comparison, index: number): Promise<Result> {
  const run = (attempt: number): Promise<Result> =>
    comparison.run(`pod-${index}-${attempt}`, Math.imul(seed * 100_000 + index, 0x9e3779b1));
  const first = await run(0);
  if (first.differences.length === 0) return first;
  console.log(`pod-${index} differed once: ${JSON.stringify([first.moves, first.differences])}`);
  const others = await Promise.all([run(1), run(2)]);
  return others.find(({ differences }) => differences.length > 0) ?? others[0];
}

test.skipIf(lacksNodes)(
  "pods go through the same sequence of statuses, endpoints, hooks, probes and signals",
  async () => {
    await using cleanUp = new AsyncDisposableStack();
    const { api, ours, theirs } = cleanUp.use(await startNodes());
    const journal = cleanUp.use(new Journal());
    const port = await journal.listen(NODE_IP);
    const places = [ours, theirs].map(({ name }) => ({ namespace: name, host: NODE_IP, port }));
    const comparison = cleanUp.use(new Comparison(api, journal, places));
    const findings = new Findings();
    const indexes = Array.from({ length: count }).keys();
    let moves = 0;
    const work = async (): Promise<void> => {
      for (const index of indexes) {
        const { differences, ...input } = await usualResult(comparison, index);
        moves += input.moves.length;
        findings.add(`pod-${index} of seed ${seed}`, input, differences);
      }
    };
    await Promise.all(Array.from({ length: PODS_AT_ONCE }, work));
    console.log(`${count} pods made ${moves} moves; ${findings.differing} differ`);
    expect(findings.summary()).toEqual([]);
  },
  900_000 + 20_000 * count,
);
