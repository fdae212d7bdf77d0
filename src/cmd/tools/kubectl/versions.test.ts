import { afterEach, beforeEach, expect, setSystemTime, test } from "bun:test";
import {
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rememberedVersion } from "./versions.ts";

let dir: string;
let kubectl: string;
let cacheFile: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "kubun-kubectl-versions-"));
  kubectl = join(dir, "kubectl");
  cacheFile = join(dir, "cache/versions");
  setSystemTime(Date.now() + 60_000);
});
afterEach(() => {
  setSystemTime();
  rmSync(dir, { recursive: true });
});

function install(name = "kubectl", size = 50 * 2 ** 20): string {
  const file = join(dir, name);
  writeFileSync(file, "");
  truncateSync(file, size);
  utimesSync(file, 1, 1);
  return file;
}

/** The result if kubectl would now report `version`. */
const versionIf = (version: string | undefined): Promise<string | undefined> =>
  rememberedVersion(cacheFile, kubectl, async () => version);

test("an unchanged kubectl is asked once, unless that fails", async () => {
  install();
  expect(await versionIf(undefined)).toBeUndefined();
  expect(await versionIf("v1.35.0")).toBe("v1.35.0");
  expect(await versionIf("v1.36.0")).toBe("v1.35.0");
});

test.each<[string, () => void]>([
  ["renamed over", () => renameSync(install("new"), kubectl)],
  [
    "rewritten with the same size and mtime",
    () => {
      const before = statSync(kubectl).ctimeMs;
      // The test's clock is ahead, so the file's own must be seen to advance.
      while (statSync(kubectl).ctimeMs === before) install();
    },
  ],
  [
    "replaced by a link",
    () => {
      rmSync(kubectl);
      symlinkSync(install("kubectl.1.36"), kubectl);
    },
  ],
])("a kubectl that is %s is asked again", async (_, replace) => {
  install();
  await versionIf("v1.35.0");
  replace();
  expect(await versionIf("v1.36.0")).toBe("v1.36.0");
});

test.each<[string, () => void]>([
  ["a script", () => install("kubectl", 100)],
  ["a link to a version manager", () => symlinkSync(install("mise"), kubectl)],
  ["a file that has just changed", () => setSystemTime(statSync(install()).ctimeMs + 1)],
  [
    "any kubectl if the cache cannot be written",
    () => writeFileSync(join(install(), "../cache"), ""),
  ],
])("%s is asked each time", async (_, prepare) => {
  prepare();
  await versionIf("v1.35.0");
  expect(await versionIf("v1.36.0")).toBe("v1.36.0");
});

test("a truncated record is ignored, and the cache keeps 16 records", async () => {
  install();
  await versionIf("v1.35.0");
  writeFileSync(
    cacheFile,
    "other v1.1.0\n".repeat(20) + readFileSync(cacheFile, "utf8").slice(0, -4),
  );
  expect(await versionIf("v1.35.0")).toBe("v1.35.0");
  expect(readFileSync(cacheFile, "utf8").match(/\n/g)).toHaveLength(16);
});
