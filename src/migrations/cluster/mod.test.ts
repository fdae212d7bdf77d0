import { afterEach, beforeEach, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { commitChange } from "../../cluster/change/transaction.ts";
import { checkOpenable } from "../../cluster/facts/openable.ts";
import { DataDir, newIdentity, ownProcess } from "../../cluster/model/data-dir.ts";
import { specFromValues } from "../../cluster/model/spec-values.ts";
import { removeFromIndex } from "../../cluster/model/state-index.ts";
import { type ClusterStatus, serveStatusSocket } from "../../cluster/processes/status-socket.ts";
import { FORMAT } from "../format.ts";

let dir: DataDir;
let id: string;

beforeEach(() => {
  dir = new DataDir(mkdtempSync(join(tmpdir(), "kubun-test-")));
  id = newIdentity().id;
});
afterEach(() => {
  removeFromIndex(id);
  rmSync(dir.path, { recursive: true });
});

const stored = (): Record<string, unknown> =>
  JSON.parse(readFileSync(dir.file("cluster.json"), "utf8"));

const store = (record: object): void =>
  writeFileSync(dir.file("cluster.json"), JSON.stringify(record));

/** A step gives this record `kindAddons`. */
const earlyKind = (fields: object = {}): object => ({
  ...specFromValues({ contextPrefix: "kind", isolateNodes: true, systemPods: true }),
  format: 6,
  id,
  runDir: dir.path.concat("/run"),
  server: "https://127.0.0.1:6443",
  ...fields,
});

test("reading migrates the record, and writes nothing", () => {
  store(earlyKind());
  expect(dir.read()!.kindAddons).toBe(true);
  expect(stored()).toEqual({ ...earlyKind() });
});

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])("format %d stays until a good start", async (format) => {
  store(earlyKind({ format }));
  dir.set({ linkMtu: 1400 });
  expect(stored().format).toBe(format);
  await commitChange(dir, [], true);
  expect(stored().format).toBe(format);
  await commitChange(dir, []);
  expect(stored()).toMatchObject({ format: FORMAT, linkMtu: 1400 });
  expect(stored()).not.toHaveProperty("migrated");
});

test("a step runs once, unless the earlier release changes the record after a rollback", () => {
  store(earlyKind());
  dir.set({ kindAddons: undefined });
  expect(dir.read()!.kindAddons).toBeUndefined();
  store({ ...stored(), pid: 7 });
  expect(dir.read()!.kindAddons).toBe(true);
});

test("a new cluster has today's format", () => {
  id = dir.create(specFromValues({})).id;
  expect(stored().format).toBe(FORMAT);
});

test("a newer format is not opened", async () => {
  store(earlyKind({ format: FORMAT + 1 }));
  await expect(checkOpenable(dir)).rejects.toThrow("written by a newer version of kubun");
});

test.each([
  ["", false],
  ["0.8.0", false],
  ["0.9.0", true],
  ["0.10.0", true],
])("a cluster that kubun %p runs can be taken over: %p", async (version, isOpenable) => {
  const { pid, start } = ownProcess();
  store(earlyKind({ pid, startTime: start, runDir: dir.path }));
  const status = { components: [{ pid, version }] } as ClusterStatus;
  const server = serveStatusSocket(dir.path, async () => status);
  using _ = { [Symbol.dispose]: () => server.stop() };
  if (isOpenable) await expect(checkOpenable(dir)).resolves.toBeUndefined();
  else await expect(checkOpenable(dir)).rejects.toThrow("stop it with that version's 'kubun down'");
});
