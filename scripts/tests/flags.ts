// The test runner's command line.
import { parseArgs } from "node:util";
import { parts } from "./plan.ts";
import { costs, tiers } from "./tiers.ts";

const usage = `Usage: npm test -- [FLAGS] [PATH...]

Runs the test files whose path contains a PATH, or else the quick tests.

  --cost NAME       ${costs.join(", ")}; may be repeated
  --tier NAME       ${tiers.join(", ")}; may be repeated (default: the first tier that has a PATH)
  --checks          also run the checks of npm run check
  --changed         the checks, the files that a change affects, and the README's example
  --since COMMIT    with --changed, what to compare with (default: where the branch left origin/main)
  --shard I/N       the I-th of N parts that take about equally long; the first has the checks
  --all             every tier, runtime and store, and the slow tests
  --new-seed        with --all, draw a seed in place of the fixed one
  --part NAME       with --all, only ${parts.join(", ")}; may be repeated
  --resume          with --all, skip the jobs that passed in the last run with this seed
  --jobs N          processes at a time (default: one per CPU, and up to three while CPUs are idle)
  -t PATTERN        only tests whose name matches
  --watch           run unit tests again after each change (without a PATH: those that uncommitted changes affect)
  --coverage        print each package's line coverage, and write .cache/coverage/lcov.info
  --strict          fail if a program that tests use cannot be installed, and on skips that are not listed
  --update-timings  record the durations in scripts/tests/timings.json
  --verbose         print the tests' output (default when there is one job)`;

const options = {
  cost: { type: "string", multiple: true },
  tier: { type: "string", multiple: true },
  checks: { type: "boolean", default: false },
  changed: { type: "boolean", default: false },
  since: { type: "string" },
  shard: { type: "string" },
  all: { type: "boolean", default: false },
  "new-seed": { type: "boolean", default: false },
  part: { type: "string", multiple: true },
  resume: { type: "boolean", default: false },
  jobs: { type: "string" },
  "test-name-pattern": { type: "string", short: "t" },
  watch: { type: "boolean", default: false },
  coverage: { type: "boolean", default: false },
  strict: { type: "boolean", default: false },
  "update-timings": { type: "boolean", default: false },
  verbose: { type: "boolean", default: false },
  help: { type: "boolean", short: "h" },
} as const;

type Parsed = ReturnType<typeof parseArgs<{ allowPositionals: true; options: typeof options }>>;

export type Flags = Parsed["values"] & { paths: string[] };

export function fail(message: string): never {
  console.error(message);
  process.exit(2);
}

function parse(): Parsed {
  try {
    return parseArgs({ allowPositionals: true, options });
  } catch (error) {
    return fail(`${(error as Error).message}\n\n${usage}`);
  }
}

function checkChoices(flag: string, given: readonly string[], choices: readonly string[]): void {
  for (const value of given)
    if (!choices.includes(value)) fail(`--${flag} ${value}: expected one of ${choices.join(", ")}`);
}

/** Exits after printing the help, or with code 2 for a flag that is wrong. */
export function readFlags(): Flags {
  const { values, positionals } = parse();
  if (values.help) {
    console.log(usage);
    process.exit(0);
  }
  checkChoices("cost", values.cost ?? [], costs);
  checkChoices("tier", values.tier ?? [], tiers);
  checkChoices("part", values.part ?? [], parts);
  if (values.jobs !== undefined && !/^[1-9]\d*$/.test(values.jobs))
    fail(`--jobs ${values.jobs}: expected a positive number`);
  if (values.shard !== undefined) {
    const [, index, count] = /^([1-9]\d*)\/(\d+)$/.exec(values.shard) ?? [];
    if (!(Number(index) <= Number(count)))
      fail(`--shard ${values.shard}: expected a value such as 1/3`);
  }
  if ((values.part || values.resume || values["new-seed"]) && !values.all)
    fail("--part, --resume and --new-seed need --all");
  if (values.since !== undefined && !values.changed) fail("--since needs --changed");
  if (values.changed && (values.all || values.cost || values.tier || values.watch))
    fail("--changed chooses the tiers itself: leave out --all, --cost, --tier and --watch");
  return { ...values, paths: positionals };
}
