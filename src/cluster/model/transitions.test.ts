import { expect, test } from "bun:test";
import type { ClusterFile } from "./cluster-file.ts";
import { specFromValues } from "./spec-values.ts";
import {
  asAttempted,
  asWorking,
  beginAttempt,
  beginTrial,
  commitTrial,
  finishAttempt,
  isStarting,
  recordStop,
  undoTrial,
} from "./transitions.ts";

const main = { pid: 7, start: "1" };
const earlier: ClusterFile = {
  ...specFromValues({ nodes: 1 }),
  format: 1,
  id: "a",
  runDir: "/run",
  createdAt: "",
  server: "https://earlier",
  proxyMode: "userspace",
};
const spec = specFromValues({ nodes: 2, runtime: "containerd" });
const onTrial = beginTrial(earlier, earlier, spec, main.pid);

test("a record is starting from its main process's attempt until that succeeds", () => {
  const attempt = beginAttempt(earlier, spec, main);
  const records = [earlier, onTrial, attempt, finishAttempt(attempt, spec)];
  expect(records.map(isStarting)).toEqual([false, false, true, false]);
});

test("a trial knows both settings, and each has the key of the Secrets", () => {
  const record = { ...onTrial, encryptionKey: "key" };
  expect([asWorking(record), asAttempted(record)]).toMatchObject([
    { nodes: 1, encryptionKey: "key" },
    { nodes: 2, encryptionKey: "key" },
  ]);
  expect([asWorking(earlier), asAttempted(earlier)]).toEqual([earlier, earlier]);
});

test("a trial keeps today's record, and can go back to the one that the command found", () => {
  const today = { ...earlier, server: "https://new" };
  expect(beginTrial(today, earlier, spec, main.pid)).toMatchObject({
    server: "https://new",
    working: { server: "https://earlier" },
  });
});

test("an undo restores the server, and the proxy's mode unless the runtime stays changed", () => {
  const started = { ...finishAttempt(onTrial, spec), server: "https://new", proxyMode: undefined };
  expect(undoTrial(started, specFromValues({ nodes: 1 }))).toEqual(earlier);
  expect(undoTrial(started, spec).proxyMode).toBeUndefined();
});

test("a stop forgets a failed start's settings, unless an undo needs them", () => {
  expect(recordStop(beginAttempt(earlier, spec, main))).toEqual(earlier);
  expect(recordStop(onTrial).attempted).toEqual(onTrial.attempted!);
});

test("a start that removes no node keeps an unfinished clone", () => {
  const operation = { kind: "clone", process: main, command: "a" } as const;
  const started = finishAttempt({ ...onTrial, operation }, spec);
  expect(commitTrial(started, []).operation).toEqual(operation);
});
