import { expect, test } from "bun:test";
import {
  closeSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir } from "../model/data-dir.ts";
import { rotateLogs } from "./rotation.ts";

test("a full log moves to one older file, and its writer continues in the emptied one", async () => {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-logs-")));
  const writer = dir.openLog("kubun.log");
  const contents = () =>
    Object.fromEntries(
      readdirSync(dir.file("log")).map((name) => [
        name,
        readFileSync(dir.file("log", name), "utf8"),
      ]),
    );
  const write = async (line: string) => {
    writeSync(writer, line);
    await rotateLogs(dir, 10);
  };
  try {
    await write("first\n");
    expect(contents()).toEqual({ "kubun.log": "first\n" });
    await write("second\n");
    await write("third\n");
    expect(contents()).toEqual({ "kubun.log": "third\n", "kubun.log.1": "first\nsecond\n" });
    await write("fourth\n");
    expect(contents()).toEqual({ "kubun.log": "", "kubun.log.1": "third\nfourth\n" });
    expect(statSync(dir.file("log/kubun.log.1")).mode & 0o777).toBe(0o600);
  } finally {
    closeSync(writer);
    rmSync(dir.path, { recursive: true });
  }
});
