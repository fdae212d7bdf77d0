import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allowedSkips } from "./allowed-skips.ts";
import type { Outcome } from "./job.ts";
import { readJunit } from "./junit.ts";
import { findTestFiles, type PlanOptions, plan, testFile } from "./plan.ts";
import { type Results, summary } from "./report.ts";

const root = join(import.meta.dirname, "../..");
const files = findTestFiles(root);
const gate: PlanOptions = { isExhaustive: false, timings: {} };
const all: PlanOptions = { ...gate, isExhaustive: true };

test("the plan runs every test file, and each that needs root once without a variant", () => {
  for (const options of [gate, all]) {
    const jobs = plan(files, options).filter(({ variant, env }) => !variant && !env.KUBUN_SEED);
    const planned = jobs.flatMap((job) => job.files);
    expect(new Set(planned)).toEqual(new Set(files.map(({ path }) => path)));
    expect(jobs.filter(({ tier }) => tier !== "unit").flatMap((job) => job.files)).toEqual(
      files.filter(({ tier }) => tier !== "unit").map(({ path }) => path),
    );
  }
});

test("the jobs of a large package are all the shards of its unit test files", () => {
  const unit = files.filter(
    ({ tier, path }) => tier === "unit" && path.startsWith("src/apiserver/"),
  );
  const timings = Object.fromEntries(unit.map(({ path }) => [path, 1000]));
  const jobs = plan(unit, { ...gate, timings });
  expect(jobs.length).toBeGreaterThan(1);
  expect(jobs.map(({ args }) => args[0])).toEqual(
    jobs.map((_, i) => `--shard=${i + 1}/${jobs.length}`),
  );
  for (const job of jobs) expect(job.files).toEqual(unit.map(({ path }) => path));
});

test("test:all adds the combinations of runtime and store", () => {
  const helm = files.filter(({ path }) => path === "test/e2e/clients/helm.test.ts");
  const variants = (options: PlanOptions): string[] =>
    plan(helm, options).map(({ env }) => `${env.KUBUN_E2E_RUNTIME} ${env.KUBUN_E2E_STORE}`);
  expect(variants(gate)).toEqual(["embedded embedded"]);
  expect(variants({ ...gate, runtime: "containerd" })).toEqual(["containerd embedded"]);
  expect(variants(all)).toEqual([
    "embedded embedded",
    "containerd embedded",
    "embedded cluster",
    "embedded etcd",
  ]);
});

test("the gate runs one test of a file on Deno, and KUBUN_E2E_DENO every file that can", () => {
  const sampled = testFile("test/e2e/a.test.ts", "// @on-deno a name\n");
  const excluded = testFile("test/e2e/b.test.ts", "// @not-on-deno a reason\n");
  const jobs = (options: PlanOptions): unknown[] =>
    plan([sampled, excluded], options).map(({ title, pattern, peers }) => [title, pattern, peers]);
  expect(jobs(gate)).toEqual([
    [sampled.path, undefined, []],
    [`${sampled.path} (deno)`, "a name", ["deno"]],
    [excluded.path, undefined, []],
  ]);
  expect(jobs({ ...gate, onDeno: true })).toEqual([
    [`${sampled.path} (deno)`, undefined, ["deno"]],
  ]);
});

test("test:all adds a file's slow peers, and runs it with each seed that once failed", () => {
  const header = "// A title.\n//\n// @peers helm\n// @slow-peers minio\n// @seeds 7 8\n";
  const file = testFile("test/a.test.ts", header);
  const jobs = (options: PlanOptions): unknown[] =>
    plan([file], options).map(({ peers, env }) => [peers.join(), env.KUBUN_SEED]);
  expect(jobs(gate)).toEqual([["helm", undefined]]);
  expect(jobs(all)).toEqual([
    ["helm,minio", undefined],
    ["helm,minio", "7"],
    ["helm,minio", "8"],
  ]);
});

test("a misspelled declaration is an error that names the file", () => {
  expect(() => testFile("a.test.ts", "// @peer helm\n")).toThrow("a.test.ts: unknown tag @peer");
  expect(() => testFile("a.test.ts", "// @variants crio\n")).toThrow(
    'a.test.ts: @variants does not take "crio"',
  );
});

test("every allowed skip names a file that exists", () => {
  expect(allowedSkips.filter(({ file }) => !existsSync(join(root, file)))).toEqual([]);
});

test.each([
  "api/api",
  "api/generated",
  "controllers/scenarios",
  "kubelet/kubelet",
  "proxy/proxy",
  "streams/streams",
])("CI may not skip the comparison %s", (name) => {
  expect(
    allowedSkips.filter(
      (row) => !row.name && `test/differential/${name}.test.ts`.startsWith(row.file),
    ),
  ).toEqual([]);
});

/** Runs a test file with this source, as the runner does. */
function outcomeOf(source: string): Outcome {
  const dir = mkdtempSync(join(tmpdir(), "kubun-runner-"));
  try {
    writeFileSync(
      join(dir, "a.test.ts"),
      `import { describe, expect, test } from "bun:test";\n${source}`,
    );
    const command = [
      process.execPath,
      "test",
      "--reporter=junit",
      "--reporter-outfile=report.xml",
      "./a.test.ts",
    ];
    const { exitCode, stderr } = Bun.spawnSync(command, { cwd: dir });
    const report = join(dir, "report.xml");
    const [job] = plan([testFile("a.test.ts", "")], gate);
    const results = existsSync(report) ? readJunit(readFileSync(report, "utf8")) : [];
    return {
      title: job!.title,
      job: job!,
      exitCode: exitCode!,
      seconds: 0,
      cpuSeconds: 0,
      files: results,
      logFile: "a.log",
      log: stderr.toString(),
    };
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const only = (outcome: Outcome): Results => ({ outcomes: [outcome], steps: [], notRun: [] });

const lastLine = (outcome: Outcome, isStrict: boolean): string | undefined =>
  summary(only(outcome), isStrict).text.split("\n").at(-1);

test("a skip that is not listed fails a strict run, and is named", () => {
  const outcome = outcomeOf(
    `test("passes", () => {}); describe.skip("a <b>", () => test("isn't run", () => {}));`,
  );
  expect(lastLine(outcome, false)).toBe("1 passed, 0 failed, 1 skipped");
  expect(lastLine(outcome, true)).toBe("1 passed, 1 failed");
  expect(summary(only(outcome), true).text).toContain("a.test.ts: a <b> > isn't run");
});

test("a failed test, an error outside tests and a crash each count as a failure, with their output", () => {
  const failed = outcomeOf(`test("adds", () => expect(1 + 1).toBe(3));`);
  expect(lastLine(failed, false)).toBe("0 passed, 1 failed");
  expect(summary(only(failed), false).text).toContain("Expected: 3");
  const thrown = outcomeOf(`throw new Error("at load");`);
  expect(lastLine(thrown, false)).toBe("0 passed, 1 failed");
  expect(summary(only(thrown), false).text).toContain("at load");
  expect(lastLine(outcomeOf(`test("exits", () => process.exit(0));`), false)).toBe(
    "0 passed, 1 failed",
  );
});

test("a failed check fails the run, with its output and what did not run", () => {
  const passing = outcomeOf(`test("passes", () => {});`);
  const step = { ...passing, title: "build", exitCode: 1, log: "a.ts: syntax error" };
  const { text, failed } = summary(
    { ...only(passing), steps: [step], notRun: ["b.test.ts"] },
    false,
  );
  expect(failed).toBe(1);
  expect(text).toContain("== build: exit code 1 (a.log)\na.ts: syntax error");
  expect(text).toContain("a step that they need failed\nb.test.ts");
  expect(text).toEndWith("1 passed, 1 failed");
});
