import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { allowedSkips } from "./allowed-skips.ts";
import type { Outcome } from "./job.ts";
import { readJunit } from "./junit.ts";
import { plan, tierOf } from "./plan.ts";
import { summary } from "./report.ts";

const root = join(import.meta.dirname, "../..");
const files = [...new Bun.Glob("{src,wasm,scripts,test}/**/*.test.ts").scanSync(root)];

test("the plan runs every test file, and only end-to-end files more than once on the same build", () => {
  for (const isExhaustive of [false, true]) {
    const planned = plan(files, { isExhaustive })
      .filter(({ env }) => !env.KUBUN_WEB)
      .flatMap((job) => job.files);
    expect(new Set(planned)).toEqual(new Set(files));
    const once = (file: string): boolean => tierOf(file) !== "e2e";
    expect(planned.filter(once)).toHaveLength(files.filter(once).length);
  }
});

test("test:all adds the combinations of runtime and store", () => {
  const variants = (isExhaustive: boolean): string[] =>
    plan(["test/e2e/helm.test.ts"], { isExhaustive }).map(
      ({ env }) => `${env.KUBUN_E2E_RUNTIME} ${env.KUBUN_E2E_STORE}`,
    );
  expect(variants(false)).toEqual(["embedded embedded"]);
  expect(variants(true)).toEqual([
    "embedded embedded",
    "containerd embedded",
    "embedded cluster",
    "embedded etcd",
  ]);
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
    const [job] = plan(["a.test.ts"], { isExhaustive: false });
    const results = existsSync(report) ? readJunit(readFileSync(report, "utf8")) : [];
    return {
      job: job!,
      exitCode,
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

const lastLine = (outcome: Outcome, isStrict: boolean): string | undefined =>
  summary([outcome], isStrict).text.split("\n").at(-1);

test("a skip that is not listed fails a strict run, and is named", () => {
  const outcome = outcomeOf(
    `test("passes", () => {}); describe.skip("a <b>", () => test("isn't run", () => {}));`,
  );
  expect(lastLine(outcome, false)).toBe("1 passed, 0 failed, 1 skipped");
  expect(lastLine(outcome, true)).toBe("1 passed, 1 failed");
  expect(summary([outcome], true).text).toContain("a.test.ts: a <b> > isn't run");
});

test("a failed test, an error outside tests and a crash each count as a failure, with their output", () => {
  const failed = outcomeOf(`test("adds", () => expect(1 + 1).toBe(3));`);
  expect(lastLine(failed, false)).toBe("0 passed, 1 failed");
  expect(summary([failed], false).text).toContain("Expected: 3");
  const thrown = outcomeOf(`throw new Error("at load");`);
  expect(lastLine(thrown, false)).toBe("0 passed, 1 failed");
  expect(summary([thrown], false).text).toContain("at load");
  expect(lastLine(outcomeOf(`test("exits", () => process.exit(0));`), false)).toBe(
    "0 passed, 1 failed",
  );
});
