import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Journal } from "./journal.ts";
import { plan, testFile } from "./plan.ts";

test("a resumed run keeps its seed, and repeats only the jobs that failed or did not run", () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-journal-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const file = join(dir, "cache/all.json");
  const hello = testFile(
    "test/e2e/install/hello.test.ts",
    "// @variants containerd store-cluster store-etcd\n",
  );
  const jobs = plan([hello], { isExhaustive: true, timings: {} });
  const first = new Journal(file, { resume: true });
  first.record(jobs[0]!, { passed: 9, failed: 0, skipped: 1 });
  first.record(jobs[1]!, { passed: 8, failed: 2, skipped: 0 });

  const resumed = new Journal(file, { resume: true });
  expect(resumed.seed).toBe(first.seed);
  expect(jobs.map((job) => resumed.hasPassed(job))).toEqual([true, false, false, false]);
  expect(resumed.overview(jobs)).toEqual([
    "e2e           1 of 1 jobs ran: passed 9, failed 0, skipped 1",
    "containerd    1 of 1 jobs ran: passed 8, failed 2, skipped 0",
    "stores        0 of 2 jobs ran: passed 0, failed 0, skipped 0",
  ]);
  for (const options of [{ resume: false }, { resume: true, seed: "0" }])
    expect(new Journal(file, options).hasPassed(jobs[0]!)).toBe(false);
});
