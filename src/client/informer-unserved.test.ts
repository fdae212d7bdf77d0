import { expect, test } from "bun:test";
import { internalError, notFound, StatusError, serviceUnavailable } from "../api/status.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { Informer } from "./informer.ts";
import { secrets } from "./resources.ts";

const unreadable = new StatusError({
  ...internalError("no key").status,
  reason: "StorageReadError",
});

test.each([
  ["is not served", notFound(secrets, ""), true],
  ["fails on the server", internalError("no KMS plugin"), true],
  ["cannot be read from storage", unreadable, true],
  ["is unavailable for now", serviceUnavailable("starting"), false],
])("whether a collection that %s is no longer waited for", async (_, error, isUnserved) => {
  const api = new MemoryApi();
  api.list = () => Promise.reject(error);
  const log = { info() {}, warn() {}, error() {} };
  await using informer = new Informer(api, secrets, { clock: new SimulatedClock(), log });
  informer.start();
  const outcomes = [informer.unserved.then(() => true), api.idle().then(() => false)];
  expect(await Promise.race(outcomes)).toBe(isUnserved);
});
