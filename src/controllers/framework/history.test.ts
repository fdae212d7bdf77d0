import { expect, test } from "bun:test";
import { statefulSets } from "../../client/resources.ts";
import { HASH_LABEL, revisionData, syncHistory, templateOf, truncateHistory } from "./history.ts";

test("a revision has its template in the order that Go writes", () => {
  const template = {
    spec: { restartPolicy: "Always", containers: [{ name: "c", image: "i" }] },
    metadata: { labels: { b: "1", a: "2" } },
  };
  expect(JSON.stringify(revisionData(template as never, "1.35"))).toBe(
    '{"spec":{"template":{"$patch":"replace","metadata":{"labels":{"a":"2","b":"1"}},"spec":{"containers":[{"image":"i","name":"c"}],"restartPolicy":"Always"}}}}',
  );
});

test("a revision of 1.33 has the null creationTimestamps that its kubectl compares, and is still current after an upgrade (kubernetes#135017)", () => {
  const volumeClaimTemplate = { metadata: {}, spec: {} };
  const template = {
    metadata: {},
    spec: { containers: [], volumes: [{ name: "v", ephemeral: { volumeClaimTemplate } }] },
  };
  const owner = { metadata: { name: "web", uid: "u" }, spec: { selector: {}, template } };
  const input = {
    ownerCollection: statefulSets,
    owner,
    template,
    labels: {},
    hashLabel: HASH_LABEL,
    collisionCount: undefined,
  };
  const { current } = syncHistory({ ...input, revisions: [], version: "1.33" });
  expect(
    JSON.stringify(current.data).match(/"metadata":\{"creationTimestamp":null\}/g),
  ).toHaveLength(2);
  expect(templateOf(current)).toEqual(template);
  expect(syncHistory({ ...input, revisions: [current], version: "1.34" })).toEqual({
    current,
    old: [],
    equal: [],
    writes: [],
  });
});

test.each([
  ["all", ["web-b"]],
  ["unused", []],
] as const)(
  "with a limit of 1 on %s old revisions, a revision with pods is kept and %j are deleted",
  (counted, deleted) => {
    const old = ["web-a", "web-b"].map((name, revision) => ({ metadata: { name }, revision }));
    expect(truncateHistory(old, new Set(["web-a"]), 1, counted)).toMatchObject(
      deleted.map((name) => ({ target: { metadata: { name } } })),
    );
  },
);
