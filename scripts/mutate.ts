// Plants one-line bugs, one at a time, and reports those that no quick test notices.
// docs/internals/testing.md describes it.
import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../test/e2e/support/tools.ts";
import { type Area, areas, FLOOR, withoutEffect } from "./mutation/critical.ts";
import { idOf, type Mutant } from "./mutation/mutant.ts";
import { mutantsOf } from "./mutation/operators.ts";
import { inParallel, sourceOf, type Trace, trace, verdictOf } from "./mutation/run.ts";
import { sample } from "./mutation/sample.ts";
import { fail } from "./tests/flags.ts";
import { findTestFiles } from "./tests/plan.ts";

const MAX_COUNT = 500;
const USAGE = `Usage: sh scripts/run exec scripts/mutate.ts [--count N] [--seed N]
       sh scripts/run exec scripts/mutate.ts [--resume] AREA|PATH...

The first form runs a sample. The second runs all mutants of the critical files in an AREA, or whose
path contains a PATH. With --resume, it skips those that the last run noticed.

Areas: ${Object.keys(areas).join(", ")}`;

function describe({ file, start, name }: Mutant): string {
  const line = sourceOf(file).slice(0, start).split("\n").length;
  return `${file}:${line} ${name}`;
}

/** Runs mutants against the quick tests with these prefixes, and prints those that they miss. */
async function run(
  title: string,
  mutants: readonly Mutant[],
  tests: readonly string[],
  onNoticed: (mutant: Mutant) => void,
): Promise<void> {
  if (mutants.length === 0) return;
  const files = findTestFiles(root).filter(
    ({ path, cost }) => cost === "quick" && tests.some((prefix) => path.startsWith(prefix)),
  );
  console.error(`${title}: running ${mutants.length} mutants against ${files.length} test files`);
  const traces: Trace[] = [];
  await inParallel(files, async ({ path }) => {
    traces.push(await trace(path, mutants).catch((error: Error) => fail(error.message)));
  });
  await inParallel(mutants, async (mutant, index) => {
    const verdict = await verdictOf(`mutant ${title} ${index}`, mutant, traces);
    if (verdict === "noticed") onNoticed(mutant);
    else console.log(`${String(index).padStart(4)} ${verdict.padEnd(11)} ${describe(mutant)}`);
  });
}

async function runSample(count: number, seed: number): Promise<void> {
  console.log(`Drawing ${count} mutants with --seed ${seed}`);
  let noticed = 0;
  await run("sample", sample(count, seed), ["src/"], () => noticed++);
  console.log(`The quick tests noticed ${noticed} of ${count} mutants.`);
}

/** Lists the mutants of a file that were noticed, for --resume. */
const journalOf = (file: string): string => join(root, ".cache/mutation", `${file}.txt`);

function noticedIn(file: string): Set<string> {
  const journal = journalOf(file);
  return new Set(existsSync(journal) ? readFileSync(journal, "utf8").split("\n") : []);
}

function recordNoticed({ file, name }: Mutant): void {
  mkdirSync(dirname(journalOf(file)), { recursive: true });
  appendFileSync(journalOf(file), `${name}\n`);
}

/** Returns whether the area's tests reach the floor. */
async function runArea(name: string, { files, tests }: Area, resume: boolean): Promise<boolean> {
  if (!resume) for (const file of files) rmSync(journalOf(file), { force: true });
  const harmless = withoutEffect(name);
  const all = files.flatMap((file) => mutantsOf(file, sourceOf(file)));
  const effective = all.filter((mutant) => !harmless.has(idOf(mutant)));
  const missed = (): Mutant[] => {
    const noticed = new Map(files.map((file) => [file, noticedIn(file)]));
    return effective.filter((mutant) => !noticed.get(mutant.file)!.has(mutant.name));
  };
  await run(name, missed(), tests, recordNoticed);
  const noticed = effective.length - missed().length;
  console.log(
    `${name}: the tests noticed ${noticed} of ${effective.length} mutants, and ${all.length - effective.length} others have no effect.`,
  );
  const passes = noticed >= FLOOR * effective.length;
  if (!passes) console.log(`${name}: that is below the floor of ${100 * FLOOR}%.`);
  return passes;
}

function readFlags() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        help: { type: "boolean" },
        count: { type: "string" },
        seed: { type: "string" },
        resume: { type: "boolean", default: false },
      },
    });
  } catch (error) {
    return fail(`${(error as Error).message}\n${USAGE}`);
  }
}

const { values, positionals } = readFlags();
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
if (!Bun.which("bwrap")) fail("bwrap is not on PATH: install the package bubblewrap");

if (positionals.length === 0) {
  const count = Number(values.count ?? 100);
  const seed = values.seed ?? String(Math.floor(Math.random() * 2 ** 31));
  if (!Number.isInteger(count) || count < 1 || count > MAX_COUNT)
    fail(`--count must be from 1 to ${MAX_COUNT}, not ${values.count}`);
  if (!/^\d+$/.test(seed)) fail(`--seed must be a whole number, not ${seed}`);
  if (values.resume) fail("--resume needs an AREA or a PATH");
  await runSample(count, Number(seed));
} else {
  if (values.count ?? values.seed) fail("--count and --seed draw a sample: give no AREA or PATH");
  const selects = (word: string, area: string, file: string): boolean =>
    Object.hasOwn(areas, word) ? word === area : file.includes(word);
  const entries = Object.entries(areas);
  for (const word of positionals)
    if (!entries.some(([name, { files }]) => files.some((file) => selects(word, name, file))))
      fail(`${word} is no area, and matches no file of scripts/mutation/critical.ts`);
  for (const [name, area] of entries) {
    const files = area.files.filter((file) => positionals.some((w) => selects(w, name, file)));
    if (files.length > 0 && !(await runArea(name, { ...area, files }, values.resume)))
      process.exitCode = 1;
  }
}
