// Mutation testing: each injected bug must change a script's output and violate an invariant in the
// simulator. `bun run sim --mutants` also covers the rare ones.
//
// @integration
import { expect, test } from "bun:test";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { type Mutant, mutants } from "./mutants.ts";

const SEEDS = 250;

/** Scripts only detect mutations of the core, not of the simulator. */
const isCore = (m: Mutant) => m.edits.every((e) => !e.file.startsWith("sim/"));

async function run(index: number): Promise<{ script?: string; seed?: number }> {
  const seeds = mutants[index]!.rare ? 0 : SEEDS;
  const p = Bun.spawn(
    [process.execPath, join(import.meta.dirname, "../testing/mutant.ts"), `${index}`, `${seeds}`],
    {
      stdout: "pipe",
      stderr: "inherit",
    },
  );
  return JSON.parse(await new Response(p.stdout).text());
}

test("each mutant is detected by a script if it is in the core, and by the simulator unless it is rare", async () => {
  const queue = [...mutants.entries()];
  const missed: string[] = [];
  const worker = async () => {
    for (let next = queue.shift(); next; next = queue.shift()) {
      const [index, mutant] = next;
      const { script, seed } = await run(index);
      if (isCore(mutant) && script === undefined) missed.push(`no script: ${mutant.name}`);
      if (!mutant.rare && seed === undefined) missed.push(`no history: ${mutant.name}`);
    }
  };
  expect(queue.filter(([, m]) => !m.rare).length).toBeGreaterThan(9);
  await Promise.all(Array.from({ length: Math.min(4, availableParallelism()) }, worker));
  expect(missed).toEqual([]);
}, 600_000);
