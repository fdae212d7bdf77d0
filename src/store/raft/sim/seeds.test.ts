// Simulated histories on all cores: `bun run sim --seeds N` runs more of them,
// and `bun run sim --seed S` replays the one that failed.
//
// @integration
import { expect, test } from "bun:test";
import { join } from "node:path";
import { isExhaustive } from "../../../testing/needs.ts";
import { simulate } from "./simulation.ts";

const sim = join(import.meta.dirname, "../../../../scripts/sim.ts");

async function run(...args: string[]): Promise<{ code: number; out: string }> {
  const p = Bun.spawn([process.execPath, sim, ...args], { stdout: "pipe", stderr: "inherit" });
  const out = await new Response(p.stdout).text();
  return { code: await p.exited, out };
}

const histories = isExhaustive ? 2000 : 300;

test(`every invariant holds in ${histories} histories of crashes, partitions, membership changes and clients`, async () => {
  const { code, out } = await run("--seeds", String(histories));
  expect({ code, out }).toEqual({
    code: 0,
    out: expect.stringContaining(`${histories} histories, 0 failures`),
  });
}, 600_000);

test("a seed always produces the same history", () => {
  const traceOf = () => {
    const lines: string[] = [];
    const summary = simulate(42, { trace: (at, line) => lines.push(`${at} ${line}`) });
    return { summary, lines };
  };
  const first = traceOf();
  expect(first.lines.length).toBeGreaterThan(20);
  expect(traceOf()).toEqual(first);
});
