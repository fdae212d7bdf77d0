import { expect, test } from "bun:test";
import { revisionData, truncateHistory } from "./history.ts";

test("a revision has its template in the order that Go writes", () => {
  const template = { spec: { restartPolicy: "Always", containers: [{ name: "c", image: "i" }] }, metadata: { labels: { b: "1", a: "2" } } };
  expect(JSON.stringify(revisionData(template as never))).toBe(
    '{"spec":{"template":{"$patch":"replace","metadata":{"labels":{"a":"2","b":"1"}},"spec":{"containers":[{"image":"i","name":"c"}],"restartPolicy":"Always"}}}}',
  );
});

test.each([
  ["all", ["web-b"]],
  ["unused", []],
] as const)("with a limit of 1 on %s old revisions, a revision with pods is kept and %j are deleted", (counted, deleted) => {
  const old = ["web-a", "web-b"].map((name, revision) => ({ metadata: { name }, revision }));
  expect(truncateHistory(old, new Set(["web-a"]), 1, counted)).toMatchObject(deleted.map((name) => ({ target: { metadata: { name } } })));
});
