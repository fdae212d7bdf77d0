import { afterAll, beforeAll, expect, test } from "bun:test";
import type { Target } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { send } from "../testing/raw-requests.ts";

const DEFAULT = "/api/v1/namespaces/default";
let s: TestApiServer;

beforeAll(async () => {
  s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const metadata = { name: "a" };
  await s.call("POST", "/api/v1/nodes", { metadata });
  await s.call("POST", `${DEFAULT}/secrets`, { metadata });
  const containers = [{ name: "c", image: "i" }];
  await s.call("POST", `${DEFAULT}/pods`, { metadata, spec: { containers } });
});
afterAll(() => s[Symbol.asyncDispose]());

test.each([
  ["GET", `${DEFAULT}/pods/a/log`, 204],
  ["DELETE", `${DEFAULT}/pods/a/log`, 405],
  ["POST", `${DEFAULT}/pods/a/log`, 405],
  ["PUT", `${DEFAULT}/pods/a/exec`, 405],
  ["HEAD", `${DEFAULT}/pods/a/exec`, 405],
  ["GET", `${DEFAULT}/pods/a/log/more`, 404],
  ["GET", `${DEFAULT}/pods/a/status/more`, 404],
  ["GET", "/api/v1/watch/namespaces/default/pods/a/log", 404],
  ["GET", "/api/v2/namespaces/default/pods/a/log", 404],
  ["GET", "/api/v1/namespaces//secrets", 200],
  ["DELETE", "/api/v1/namespaces//secrets", 400],
  ["GET", "/api/v1/namespaces//pods/a/log", 400],
  // A Role in that namespace would grant these.
  ["GET", `${DEFAULT}/nodes/a/proxy/`, 404],
  ["GET", "/api/v2/namespaces/default/nodes/a/proxy/", 404],
])("%s %s gets %i", async (method, path, code) => {
  expect((await send(s, { method, path })).code).toBe(code);
});

test.each(["PUT", "PATCH", "DELETE"])(
  "an upgrade with %s opens no exec session",
  async (method) => {
    const headers = { connection: "Upgrade", upgrade: "SPDY/3.1" };
    const path = `${DEFAULT}/pods/a/exec?command=a&stdout=1`;
    expect((await send(s, { method, path, headers })).code).toBe(405);
  },
);

test("an in-process client cannot reach a collection with the permission for a part of it", async () => {
  const transport = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const secrets: Target = { group: "", version: "v1", resource: "secrets", namespace: "default" };
  const pods: Target = { ...secrets, resource: "pods" };
  const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);
  expect(await codeOf(transport.list({ ...secrets, subresource: "status" }))).toBe(404);
  expect(await codeOf(transport.list({ ...pods, name: "a", subresource: "status" }))).toBe(405);
  expect(await codeOf(transport.deleteCollection({ ...pods, subresource: "status" }))).toBe(404);
  expect(await codeOf(transport.deleteCollection({ ...secrets, name: "b" }))).toBe(405);
  expect(await codeOf(transport.deleteCollection({ ...secrets, namespace: "" }))).toBe(400);
  expect(await codeOf(transport.deleteCollection({ ...secrets, namespace: undefined }))).toBe(405);
  expect(await codeOf(transport.delete({ ...secrets, name: "" }))).toBe(404);
  expect((await transport.list(secrets)).items).toHaveLength(1);
});

test("a refused update of a pod names the field", async () => {
  const patch = { spec: { containers: [{ name: "c", workingDir: "/a" }], dnsPolicy: "Default" } };
  const type = "application/strategic-merge-patch+json";
  const { body } = await s.call("PATCH", `${DEFAULT}/pods/a`, patch, type);
  expect(body.details.causes[0].message.split("\n").slice(1).sort()).toEqual([
    '+ spec.containers[0].workingDir: "/a"',
    '+ spec.dnsPolicy: "Default"',
    '- spec.dnsPolicy: "ClusterFirst"',
  ]);
});
