import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir } from "../model/data-dir.ts";
import type { ResolvedSpec } from "../model/spec.ts";
import { checkSpec } from "./checks.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-checks-"));
afterAll(() => rmSync(root, { recursive: true }));

const spec = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
  runtime: "none",
} as ResolvedSpec;

test("--backup-to takes a directory, also a new one, or a bucket, but no file", async () => {
  const check = (backupTo: string) =>
    checkSpec(new DataDir(join(root, "cluster")), undefined, { ...spec, backupTo }, {});
  const file = join(root, "notes.txt");
  writeFileSync(file, "");
  await expect(check(file)).rejects.toThrow(`backup.to ${file} is a file: name a directory`);
  for (const accepted of [root, join(root, "new"), "s3://backups/dev"])
    expect(await check(accepted)).toEqual([]);
});
