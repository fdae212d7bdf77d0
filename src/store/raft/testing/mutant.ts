// `bun mutant.ts INDEX SEEDS` applies a mutation, and runs the scripts in testdata/ and up to SEEDS
// simulations. It prints {"script"}, {"seed", "error"}, or {} if nothing detects the mutation.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { mutants } from "../sim/mutants.ts";

const [, , index, seeds] = process.argv;
const raft = join(import.meta.dirname, "..");

/** The changed sources, by path. */
const changed = new Map<string, string>();
const { edits, knownSeed } = mutants[Number(index)]!;
for (const { file, find, replace } of edits) {
  const path = join(raft, file);
  const source = changed.get(path) ?? readFileSync(path, "utf8");
  if (source.split(find).length !== 2) throw new Error(`${file} has not exactly once: ${find}`);
  changed.set(
    path,
    source.replace(find, () => replace),
  );
}

Bun.plugin({
  name: "mutant",
  setup(build) {
    for (const [path, contents] of changed) {
      build.onLoad({ filter: new RegExp(`${RegExp.escape(path)}$`) }, () => ({
        contents,
        loader: "ts",
      }));
    }
  },
});

async function failingScript(): Promise<string | undefined> {
  const { runScript } = await import("./script.ts");
  const dir = join(raft, "testdata");
  return readdirSync(dir).find((name) => {
    const script = readFileSync(join(dir, name), "utf8");
    return runScript(script) !== script;
  });
}

async function failingSeed(count: number): Promise<{ seed?: number; error?: string }> {
  if (count === 0) return {};
  const { simulate } = await import("../sim/simulation.ts");
  const seeds = Array.from({ length: count }, (_, i) => i + 1);
  if (knownSeed !== undefined) seeds.unshift(knownSeed);
  for (const seed of seeds) {
    try {
      simulate(seed);
    } catch (error) {
      return { seed, error: String(error) };
    }
  }
  return {};
}

console.log(
  JSON.stringify({ script: await failingScript(), ...(await failingSeed(Number(seeds))) }),
);
