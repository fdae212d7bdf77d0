import { expect, test } from "bun:test";
import { isInSync } from "./lock.ts";

const locked = { name: "db", version: "1.2.0", repository: "file://../db" };
const wanted = { ...locked, version: ">=1.0.0 <2.0.0", alias: "store", condition: "store.enabled" };
/** Helm 4.1.4 wrote this for the two. */
const digest = "sha256:9334d09a901a0a803d7d176414f3f9fe7463c5197995dadc6eb56a508568e2a1";

test.each([
  [{}, true],
  [{ tags: [] }, true],
  [{ repository: "@own" }, true],
  [{ version: "2.x.x" }, false],
  [{ version: "1.x.x" }, false],
  [{ alias: "other" }, false],
])("whether Chart.lock is in sync with a dependency that has %j: %p", (change, expected) => {
  expect(isInSync([{ ...wanted, ...change }], { digest, dependencies: [locked] })).toBe(expected);
});

test("a Chart.lock that was edited by hand is out of sync", () => {
  const dependencies = [{ ...locked, version: "1.3.0" }];
  expect(isInSync([wanted], { digest, dependencies })).toBe(false);
});
