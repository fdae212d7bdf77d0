// Runs a release's test files against today's build.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { readJunit } from "../../../../scripts/tests/junit.ts";
import { runProcess } from "../../../../scripts/tests/process.ts";
import { Sandbox } from "../../../../scripts/tests/sandbox.ts";
import { timeouts } from "../../../../scripts/tests/tiers.ts";
import { containers, exhaustive, lacks, unmet } from "../../../../src/testing/needs.ts";
import { ok, run } from "../../support/cluster.ts";
import { type Release, releaseInHistory } from "../../support/release.ts";
import { notPrograms, PROGRAM_TESTS } from "../exceptions.ts";
import { checkOutPrograms, pagesOf } from "./programs.ts";

export const MANUAL_TEST = "test/e2e/install/docs.test.ts";

/** The tests that run the manual's TypeScript, and the examples that need no node. */
export const exampleTests: readonly string[] = [
  "src/library/examples.test.ts",
  "examples/faults/operator.test.ts",
];

/** The release's end-to-end files that use only commands and the API, with that of its manual. */
async function endToEndTests(commit: string): Promise<string[]> {
  const { stdout } = await run(["git", "ls-tree", "-r", "--name-only", commit, "test/e2e/"]);
  const leftOut = Object.values(notPrograms).flat();
  return stdout
    .split("\n")
    .filter((path) => !/^test\/e2e\/(releases|benchmarks|support)\//.test(path))
    .filter((path) => path.endsWith(".test.ts") && !leftOut.includes(basename(path, ".test.ts")));
}

/** The tests of the release's manual and library, whose results depend on more than the executable. */
export async function manualTests(commit: string): Promise<string[]> {
  return [...exampleTests, ...(await endToEndTests(commit)).filter(isOfManualOrLibrary)];
}

const isOfManualOrLibrary = (path: string): boolean => /\/(docs|operators)\.test\.ts$/.test(path);

/**
 * The release's other end-to-end files that differ from today's, or all of them in `test:all`. An
 * equal file has already run against the same executable.
 */
export async function changedTests(commit: string): Promise<string[]> {
  const files = (await endToEndTests(commit)).filter((path) => !isOfManualOrLibrary(path));
  if (!unmet(exhaustive)) return files;
  const changed = (
    await ok(["git", "diff", "--name-only", "--no-renames", commit, "--", "test/e2e/"])
  ).split("\n");
  return files.filter((path) => changed.includes(path));
}

async function expectToPass(
  commit: string,
  { dir, program }: Release,
  file: string,
): Promise<void> {
  await using sandbox = new Sandbox(1);
  const report = join(dir, `${randomUUID()}.xml`);
  const flags = [
    `--timeout=${timeouts.e2e.test * 1000}`,
    `--test-name-pattern=${PROGRAM_TESTS}`,
    "--reporter=junit",
    `--reporter-outfile=${report}`,
  ];
  // The release's own Bun, which its users still have, and on which today's library has to work.
  const command = ["env", `--chdir=${dir}`, program[0]!, "test", ...flags, `./${file}`];
  const { exitCode, log } = await runProcess(`${commit} ${file}`, sandbox.wrap(command, false), {
    // The release's own gate: its slow tests need peers of their own, and other seeds may fail.
    env: {
      ...process.env,
      KUBUN_TEST_ALL: undefined,
      KUBUN_SEED: undefined,
      KUBUN_HOME: join(dir, `.home-${randomUUID()}`),
    },
    isVerbose: false,
    signal: AbortSignal.timeout(timeouts.e2e.job * 1000),
  });
  const [result] = existsSync(report) ? readJunit(readFileSync(report, "utf8")) : [];
  if (!result) throw new Error(`${file} reported no test:\n${log}`);
  console.log(
    `${file}: ${result.passed} ok, ${result.failed} not ok, ${result.skipped.length} skipped`,
  );
  expect(exitCode, log).toBe(0);
}

/** Keeps only a page's source files, which the test of the examples reads. */
function dropCommands(page: string): void {
  const blocks = readFileSync(page, "utf8").match(/^```(ts|yaml|dockerfile)\n.*?^```\n/gms) ?? [];
  writeFileSync(page, blocks.join("\n"));
}

/**
 * Defines a test for each file.
 *
 * @param pages those of the manual that run; by default all
 */
export async function describeRelease(
  commit: string,
  files: readonly string[],
  pages?: readonly string[],
): Promise<void> {
  describe.skipIf(lacks(...containers, "kubectl", await releaseInHistory(commit)))(commit, () => {
    let release: Release;

    beforeAll(async () => {
      release = await checkOutPrograms(commit);
      for (const page of pagesOf(release.dir))
        if (pages?.includes(page) === false) dropCommands(join(release.dir, page));
    });
    afterAll(() => release?.[Symbol.asyncDispose]());

    for (const file of files)
      test(file, () => expectToPass(commit, release, file), 2 * timeouts.e2e.job * 1000);
  });
}
