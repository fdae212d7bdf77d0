// @needs linux
import { expect, test } from "bun:test";
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir, newIdentity } from "../../cluster/model/data-dir.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import { migrateFiles } from "./files.ts";

test("the cache of hard links is deleted, and a layer keeps its files", async () => {
  using stack = new DisposableStack();
  const home = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-test-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  stack.adopt(process.env.KUBUN_HOME, (before) => (process.env.KUBUN_HOME = before));
  process.env.KUBUN_HOME = home;
  const cache = join(home, "cache/images");
  const layerFile = join(home, "layer-file");
  mkdirSync(cache, { recursive: true, mode: 0o700 });
  writeFileSync(layerFile, "kept");
  linkSync(layerFile, join(cache, "file"));
  const record = { ...newIdentity(), ...specFromValues({}), format: 1 };
  await migrateFiles(record, new DataDir(home));
  expect([existsSync(cache), statSync(layerFile).nlink]).toEqual([false, 1]);
});
