// @integration
import { afterEach, beforeEach, expect, test } from "bun:test";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mustRun } from "../../src/platform/process.ts";
import { lacks } from "../../src/testing/needs.ts";
import { findTestFiles } from "./plan.ts";
import { affectedFiles, filesOfShard } from "./selection.ts";

/** Listing must not run a file. */
const BODY = 'throw new Error("it ran");\n';

const repository: Readonly<Record<string, string>> = {
  "notes/page.txt": "",
  "src/a/core.ts": "export const a = 1;\n",
  "src/a/lazy.ts": 'export const load = () => import("./core.ts");\n',
  "src/a/a.test.ts": `import "./core.ts";\n${BODY}`,
  "src/b/b.system.test.ts": `import "../a/lazy.ts";\n${BODY}`,
  "src/b/testdata/case.txt": "",
  "src/c/c.test.ts": `// @reads notes/\n${BODY}`,
  "test/e2e/long.test.ts": `// @long\n// @reads src/a/lazy\nimport "../../src/a/core.ts";\n${BODY}`,
};

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-selection-"));
  for (const [path, content] of Object.entries(repository)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  }
});
afterEach(() => rmSync(root, { recursive: true }));

test.skipIf(lacks("git")).each([
  ["src/a/core.ts", ["src/a/a.test.ts", "src/b/b.system.test.ts"]],
  ["src/a/lazy.ts", ["src/b/b.system.test.ts", "test/e2e/long.test.ts"]],
  ["test/e2e/long.test.ts", ["test/e2e/long.test.ts"]],
  ["src/b/testdata/case.txt", ["src/b/b.system.test.ts"]],
  ["src/b/testdata/new.txt", ["src/b/b.system.test.ts"]],
  ["notes/page.txt", ["src/c/c.test.ts"]],
  ["src/c/new.test.ts", ["src/c/new.test.ts"]],
  ["LICENSE", []],
])("a change to %s selects the files that import or read it", async (changed, expected) => {
  const commit = "git -c user.name=test -c user.email=test@example.com commit -qm first";
  const env = { ...process.env, GIT_CONFIG_GLOBAL: "/dev/null" };
  await mustRun(["sh", "-ec", `git init -q; git add .; ${commit}`], { cwd: root, env });
  appendFileSync(join(root, changed), "// changed\n");
  const affected = affectedFiles(root, findTestFiles(root), "HEAD");
  expect(affected.map(({ path }) => path)).toEqual(expected);
});

test("each file is in exactly one shard", () => {
  const files = findTestFiles(root);
  const shards = ["1/2", "2/2"].map((shard) => filesOfShard(root, files, shard));
  expect(shards.map((shard) => shard.length).sort()).toEqual([2, 2]);
  expect(new Set(shards.flat())).toEqual(new Set(files));
});
