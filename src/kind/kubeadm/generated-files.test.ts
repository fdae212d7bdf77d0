import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readText } from "../../platform/files.ts";
import { type NodeFile, writeGeneratedFiles } from "./generated-files.ts";

let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-generated-"));
});
afterEach(() => rmSync(root, { recursive: true }));

/** Returns what the file then contains. */
function generate(kind: NodeFile["kind"], text: string, variables?: string[]): string | undefined {
  writeGeneratedFiles(root, "/etc", [{ path: "/etc/file", text, mode: 0o600, kind, variables }]);
  return readText(join(root, "etc/file"));
}

const edit = (text: string): void => writeFileSync(join(root, "etc/file"), text);

test("a file follows the settings until it is edited", () => {
  expect(generate("setting", "first")).toBe("first");
  expect(generate("setting", "second")).toBe("second");
  edit("own");
  expect(generate("setting", "second")).toBe("own");
  expect(generate("setting", "third")).toBe("own");
});

test("an edited file gets the node's new address, and keeps addresses that only start with the old one", () => {
  generate("setting", "10.0.0.2", ["10.0.0.2"]);
  edit("https://10.0.0.2:6443 10.0.0.22");
  expect(generate("setting", "10.0.0.3", ["10.0.0.3"])).toBe("https://10.0.0.3:6443 10.0.0.22");
});

test("an edited credential stays until it is renewed", () => {
  generate("credential", "first");
  edit("own");
  expect(generate("credential", "first")).toBe("own");
  expect(generate("credential", "renewed")).toBe("renewed");
});

test.each([
  ["setting", "text"],
  ["removable", undefined],
] as const)("after the deletion of a %s file, it has %p", (kind, expected) => {
  generate(kind, "text");
  rmSync(join(root, "etc/file"));
  expect(generate(kind, "text")).toBe(expected);
});

test("a file that a power cut left empty is written again", () => {
  generate("removable", "text");
  edit("");
  expect(generate("removable", "text")).toBe("text");
});
