// @needs linux
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as layout from "../model/layout.ts";
import { chooseOciRuntime } from "./choose.ts";

test("a node keeps crun while it has containers, and otherwise gets runc", () => {
  using cleanup = new DisposableStack();
  const root = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-oci-")), (dir) =>
    rmSync(dir, { recursive: true }),
  );
  cleanup.adopt(process.env.PATH, (path) => {
    process.env.PATH = path;
  });
  process.env.PATH = root;
  const paths = { root, runDir: root };
  for (const name of ["runc", "crun"]) writeFileSync(join(root, name), "", { mode: 0o755 });
  writeFileSync(layout.settingsFile(paths), JSON.stringify({ ociRuntime: join(root, "crun") }));
  expect(chooseOciRuntime(paths)).toBe(join(root, "runc"));
  mkdirSync(layout.containerDir(paths, "a"), { recursive: true });
  expect(chooseOciRuntime(paths)).toBe(join(root, "runc"));
  writeFileSync(join(layout.containerDir(paths, "a"), "config.json"), "{}");
  expect(chooseOciRuntime(paths)).toBe(join(root, "crun"));
});
