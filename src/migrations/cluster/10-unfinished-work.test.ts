// The files are written as 0.7.0 and earlier releases wrote them.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { undoAbandonedChange } from "../../cluster/change/transaction.ts";
import { stepFor } from "../../cluster/model/change.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { removeFromIndex } from "../../cluster/model/state-index.ts";
import { copyNameOf, digestOf, locatePath } from "../../components/model/paths.ts";
import { finishMigration } from "./mod.ts";

let root: string;
let dir: DataDir;
let tokens: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "kubun-test-"));
  dir = new DataDir(join(root, "data"));
  tokens = join(root, "tokens.csv");
});
afterEach(() => {
  removeFromIndex("0000013a");
  rmSync(root, { recursive: true });
});

function write(path: string, content: string | object): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
}

const record = (fields: object = {}): object => ({
  format: 2,
  id: "0000013a",
  runDir: join(root, "run"),
  createdAt: "2026-01-01T00:00:00Z",
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
  runtime: "none",
  server: "https://127.0.0.1:6443",
  apiServerArgs: [`token-auth-file=${tokens}`],
  ...fields,
});

const inForce = (): string => readFileSync(locatePath(tokens, "input", dir), "utf8");
const stored = (): Record<string, unknown> =>
  JSON.parse(readFileSync(dir.file("cluster.json"), "utf8"));

test("an interrupted first start is resumed, unless an earlier release has finished it", () => {
  write(dir.file("cluster.json"), record({ server: undefined, firstRequest: '[["nodes",2]]' }));
  const operation = { kind: "create", request: '[["nodes",2]]' } as const;
  expect(stepFor(dir, { kind: "start" })).toEqual({ action: "finish", operation });
  write(dir.file("cluster.json"), record({ operation }));
  expect(stepFor(dir, { kind: "start" })).toEqual({ action: "proceed" });
});

test("the journal of an interrupted change is undone, with its files", async () => {
  const attempted = record({ simulatedNodes: 3 });
  write(dir.file("cluster.json"), attempted);
  write(dir.file("earlier-settings/journal.json"), { version: 1, earlier: record(), attempted });
  write(dir.file("earlier-settings/spec-files", copyNameOf(tokens)), "old");
  write(dir.file("spec-files", copyNameOf(tokens)), "new");
  write(tokens, "new");
  expect(stepFor(dir, { kind: "start" })).toEqual({ action: "undo" });
  expect(await undoAbandonedChange(dir)).toBe(true);
  expect(dir.read()!.simulatedNodes).toBeUndefined();
  expect(dir.read()!.undoneAddons).toEqual({ simulatedNodes: 3 });
  expect(inForce()).toBe("old");
  expect(readdirSync(dir.path)).not.toContain("earlier-settings");
  expect(stored().format).toBe(2);
});

test("the add-ons of an undone change are still cleaned up", () => {
  write(dir.file("cluster.json"), record());
  const journal = { version: 1, earlier: record(), attempted: record({ systemPods: true }) };
  write(dir.file("earlier-settings/undone.json"), journal);
  dir.set({});
  expect(stored().undoneAddons).toEqual({ systemPods: true });
  dir.update((each) => finishMigration(each, dir.path));
  expect(readdirSync(dir.file("earlier-settings"))).toEqual([]);
});

test("down finds the settings of a start that was killed", () => {
  write(dir.file("cluster.json"), record({ pid: 99, startTime: "0" }));
  write(join(root, "run/starting.json"), record({ pid: 99, runtime: "containerd" }));
  expect(dir.readActive()!.runtime).toBe("containerd");
  write(join(root, "run/starting.json"), record({ pid: 98, runtime: "containerd" }));
  expect(dir.readActive()!.runtime).toBe("none");
  expect(dir.read()).not.toHaveProperty("ignoredEdits");
});

test.each(["", " deferred"])("an edit with the mark %p stays out", (mark) => {
  const copy = copyNameOf(tokens);
  write(tokens, "new");
  write(dir.file("spec-files", copy), "old");
  write(dir.file("spec-files", `${copy}.rejected`), `${digestOf(tokens)}${mark}`);
  write(dir.file("cluster.json"), record());
  expect(inForce()).toBe("old");
  dir.update((each) => finishMigration(each, dir.path));
  expect(readdirSync(dir.file("spec-files"))).toEqual([copy]);
  expect(dir.read()!.ignoredEdits![copy]!.isDeferred).toBe(mark !== "");
  expect(inForce()).toBe("old");
});

test("a user's file with the suffix of a rejection is no rejection, and stays", () => {
  write(dir.file("spec-files/notes.rejected"), "notes");
  write(dir.file("spec-files/digest"), "a".repeat(64));
  write(dir.file("cluster.json"), record());
  dir.update((each) => finishMigration(each, dir.path));
  expect(dir.read()!.ignoredEdits ?? {}).toEqual({});
  expect(readdirSync(dir.file("spec-files")).sort()).toEqual(["digest", "notes.rejected"]);
});
