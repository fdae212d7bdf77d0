// bunfig.toml preloads this file. It makes a plain `bun test` run the quick tests, and gives each
// file the time limit of its tier. bunfig.toml can do neither: it has no time limit, and its
// pathIgnorePatterns also hide a file that the command line names.
import { afterAll, setDefaultTimeout } from "bun:test";
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { commandLineOf } from "../../src/platform/process-table.ts";
import { costOf, testFileGlob, tierOf, timeouts } from "./tiers.ts";

const root = join(import.meta.dirname, "../..");

/** The flags of `bun test` whose value may be the next argument. */
const flagsWithValue = [
  "timeout",
  "rerun-each",
  "retry",
  "seed",
  "coverage-reporter",
  "coverage-dir",
  "reporter",
  "reporter-outfile",
  "max-concurrency",
  "path-ignore-patterns",
  "shard",
  "timings",
  "preload",
];

/** process.argv has only the current test file. */
function readCommandLine(): { isBare: boolean; hasPaths: boolean; hasTimeout: boolean } {
  const own = commandLineOf(process.pid)!;
  const words = own.includes("--test-worker") ? commandLineOf(process.ppid)! : own;
  const args = words.slice(words.indexOf("test") + 1).filter((word) => word !== "");
  const { values, positionals } = parseArgs({
    args,
    strict: false,
    options: {
      ...Object.fromEntries(flagsWithValue.map((name) => [name, { type: "string" }])),
      "test-name-pattern": { type: "string", short: "t" },
    },
  });
  return {
    isBare: args.length === 0,
    hasPaths: positionals.length > 0,
    hasTimeout: "timeout" in values,
  };
}

const { isBare, hasPaths, hasTimeout } = readCommandLine();

// In one process, the quick tests take twice as long as in the runner, and bunfig.toml cannot ask
// for more. The runner knows few of Bun's flags, so a command with any stays here.
if (isBare) {
  const runner = Bun.spawn([process.execPath, join(root, "scripts/test.ts")], {
    stdio: ["inherit", "inherit", "inherit"],
  });
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => runner.kill(signal));
  process.exit(await runner.exited);
}

function load({ path }: Bun.OnLoadArgs): Bun.OnLoadResult {
  const file = relative(root, path);
  const source = readFileSync(path, "utf8");
  const isQuick = testFileGlob.match(file) && costOf(file, source) === "quick";
  if (!hasTimeout) setDefaultTimeout(timeouts[tierOf(file)].test * 1000);
  return { contents: hasPaths || isQuick ? source : "", loader: "ts" };
}

// The runner passes both.
if (!hasPaths || !hasTimeout)
  Bun.plugin({
    name: "quick tests",
    setup: (build) => void build.onLoad({ filter: /\.(test|spec)\.[cm]?[jt]s$/ }, load),
  });

if (!hasPaths)
  afterAll(() => {
    console.log("\nOnly the quick tests ran. CONTRIBUTING.md says how to run the other files.");
  });
