import { expect, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import * as archive from "../images/archive.ts";
import { containerdImages } from "./containerd.ts";

test("an import deletes the directory that a killed one has left", async () => {
  using stack = new DisposableStack();
  const tmp = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-test-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  stack.adopt(tmpdir(), (usual) => Object.assign(process.env, { TMPDIR: usual }));
  process.env.TMPDIR = tmp;
  const read = stack.use(spyOn(archive, "readArchive").mockRejectedValue(new Error("damaged")));
  const failedImport = () =>
    expect(containerdImages("unused.sock").import("app.tar", [])).rejects.toThrow("damaged");
  await failedImport();
  // What a kill at that moment would have left.
  const [, scratch] = read.mock.calls[0]!;
  mkdirSync(join(tmp, basename(scratch)));
  await failedImport();
  expect(readdirSync(tmp)).toEqual([]);
});
