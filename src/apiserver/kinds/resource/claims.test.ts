// The server-side rules for ResourceClaims.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type * as resource from "../../../api/gen/resource/v1.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

const API = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";
const claimSpec = (more: object = {}) => ({
  devices: { requests: [{ name: "r", exactly: { deviceClassName: "gpu", ...more } }] },
});
const device = { driver: "gpu.example.com", pool: "n", device: "d" };

test("admin access requires a labeled namespace", async () => {
  const claim = { metadata: { name: "admin" }, spec: claimSpec({ adminAccess: true }) };
  const templates = API.replace("claims", "claimtemplates");
  const text =
    "spec.devices.requests[0].adminAccess: Forbidden: admin access to devices requires the `resource.kubernetes.io/admin-access: true` label";
  for (const [path, body] of [
    [API, claim],
    [templates, { metadata: { name: "admin" }, spec: { spec: claim.spec } }],
  ] as const) {
    const refused = await s.call("POST", path, body);
    expect(refused).toMatchObject({ code: 422, body: { message: expect.stringContaining(text) } });
  }
  const misnamed = await s.call("POST", API, { ...claim, metadata: { name: "A" } });
  expect(misnamed.body).toMatchObject({
    details: {
      causes: [{ field: "spec.devices.requests[0].adminAccess" }, { field: "metadata.name" }],
    },
  });
  await s.call("POST", API, { metadata: { name: "plain" }, spec: claimSpec() });
  const status = {
    allocation: { devices: { results: [{ request: "r", ...device, adminAccess: true }] } },
  };
  expect(
    (await s.call("PATCH", `${API}/plain/status`, { status }, "application/merge-patch+json")).body,
  ).toMatchObject({
    details: { causes: [{ field: "status.allocation.devices.results[0].adminAccess" }] },
  });
  const labels = { "resource.kubernetes.io/admin-access": "true" };
  await s.call(
    "PATCH",
    "/api/v1/namespaces/default",
    { metadata: { labels } },
    "application/merge-patch+json",
  );
  expect((await s.call("POST", API, claim)).code).toBe(201);
});

test("an allocation is immutable, and device status is removed with it", async () => {
  const created = (await s.call("POST", API, { metadata: { name: "c" }, spec: claimSpec() }))
    .body as resource.ResourceClaim;
  const writeStatus = async (status: object) => {
    const { metadata } = (await s.call("GET", `${API}/c`)).body as resource.ResourceClaim;
    const { code, body } = await s.call("PUT", `${API}/c/status`, { ...created, metadata, status });
    return code === 200
      ? (body as resource.ResourceClaim).status
      : (body as { message: string }).message;
  };
  const reservedFor = [{ resource: "pods", name: "p", uid: "1" }];
  const allocation = (more: object = {}) => ({
    devices: { results: [{ request: "r", ...device, ...more }] },
  });
  expect(await writeStatus({ reservedFor })).toContain(
    "status.reservedFor: Forbidden: may not be specified when `allocated` is not set",
  );
  expect(await writeStatus({ allocation: allocation({ request: "x" }) })).toContain(
    "must be the name of a request in the claim",
  );
  const status = {
    allocation: allocation(),
    reservedFor,
    devices: [{ ...device, data: { a: 1 } }],
  };
  expect(await writeStatus(status)).toMatchObject(status);
  expect(await writeStatus({ ...status, allocation: allocation({ device: "other" }) })).toContain(
    "field is immutable",
  );
  expect(await writeStatus({ ...status, devices: [{ ...device, device: "e" }] })).toContain(
    "must be an allocated device in the claim",
  );
  expect(await writeStatus({ devices: status.devices })).toEqual({});
});
