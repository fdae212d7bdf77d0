import { afterEach, beforeEach, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir } from "../model/data-dir.ts";
import { deleteHostPath } from "./host-path.ts";

const cluster = { id: "0", runDir: "", runtime: "embedded" } as const;
const isolated = { ...cluster, isolateNodes: true };

let dir: DataDir;
/** A path that both the machine and the node have. */
let volume: string;

const onNode = (path: string): string => dir.file("node/root", path);
const remaining = (): object => ({ machine: existsSync(volume), node: existsSync(onNode(volume)) });

beforeEach(() => {
  dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-host-path-")));
  volume = dir.file("volume");
  for (const path of [volume, onNode(volume)]) mkdirSync(join(path, "data"), { recursive: true });
});
afterEach(() => rmSync(dir.path, { recursive: true }));

test.each([
  ["a node that is the machine", cluster, { machine: false, node: true }],
  ["isolated nodes", isolated, { machine: true, node: false }],
  ["no real node", { ...cluster, runtime: "none" }, { machine: true, node: true }],
] as const)("a hostPath is deleted only where pods saw it, with %s", async (_, spec, expected) => {
  await deleteHostPath(dir, spec, volume);
  expect(remaining()).toEqual(expected);
});

test.each(["", "../".repeat(20)])("a symbolic link on an isolated node leads to the node's files (%#)", async (prefix) => {
  symlinkSync(prefix + dir.path, onNode("link"));
  await deleteHostPath(dir, isolated, "/link/volume");
  expect(remaining()).toEqual({ machine: true, node: false });
});

test("a hostPath that is a link or is missing deletes no directory", async () => {
  symlinkSync(volume, onNode("link"));
  for (const path of ["/link/.", "/missing/volume"]) await deleteHostPath(dir, isolated, path);
  expect(remaining()).toEqual({ machine: true, node: true });
});
