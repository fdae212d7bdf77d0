// Which metadata clients can set, as in kube-apiserver 1.35.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { isConflict, StatusError } from "../../api/status.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";

let server: TestApiServer;
const MAPS = "/api/v1/namespaces/default/configmaps";
beforeAll(async () => {
  server = await startApiServer();
  await server.call("POST", MAPS, { metadata: { name: "m", generation: 7 } });
});
afterAll(() => server[Symbol.asyncDispose]());

const merge = (metadata: object) =>
  server.call("PATCH", `${MAPS}/m`, { metadata }, "application/merge-patch+json");

test("only DELETE sets the deletion fields", async () => {
  for (const mark of [
    { deletionTimestamp: "2020-01-01T00:00:00Z" },
    { deletionGracePeriodSeconds: 4 },
  ]) {
    const { code, body } = await merge(mark);
    expect([code, body.details.causes[0].field]).toEqual([422, `metadata.${Object.keys(mark)[0]}`]);
  }
});

test("a patch cannot remove the name or change the UID", async () => {
  expect((await merge({ name: null })).code).toBe(400);
  const { code, body } = await merge({ uid: "x" });
  expect([code, body.message]).toEqual([
    422,
    'ConfigMap "m" is invalid: metadata.uid: Invalid value: "x": field is immutable',
  ]);
  expect(isConflict(new StatusError(body))).toBe(true);
  expect(isConflict(new StatusError((await merge({ labels: { "": "" } })).body))).toBe(false);
  expect((await merge({ uid: "x", resourceVersion: "1" })).code).toBe(409);
  expect((await server.call("PUT", `${MAPS}/m`, { metadata: { name: "m", uid: "x" } })).code).toBe(
    409,
  );
});

test("an untracked generation keeps the value from creation", async () => {
  expect((await merge({ generation: 9 })).body.metadata.generation).toBe(7);
});

test("the namespace of a cluster-scoped object is ignored", async () => {
  const created = await server.call("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", {
    metadata: { name: "p", namespace: "x" },
    value: 1,
  });
  expect([created.code, created.body.metadata.namespace]).toEqual([201, undefined]);
});

test("a patch with an undecodable result is invalid, and the error shows the result", async () => {
  const { code, body } = await server.call(
    "PATCH",
    `${MAPS}/m`,
    { data: 5 },
    "application/merge-patch+json",
  );
  expect([code, body.details.causes[0].field]).toEqual([422, "patch"]);
  expect(body.message).toContain('\\"data\\":5');
});

test("list items have no kind, in any format", async () => {
  const { code, body } = await server.call("GET", MAPS);
  expect([code, body.kind, Object.keys(body.items[0])]).toEqual([
    200,
    "ConfigMapList",
    ["metadata"],
  ]);
  const pretty = await server.call("GET", `${MAPS}?pretty=true`);
  expect(Object.keys(pretty.body.items[0])).toEqual(["metadata"]);
});
