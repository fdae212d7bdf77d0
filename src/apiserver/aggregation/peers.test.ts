// Two API servers of different versions on one store, as during an upgrade.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { GroupDiscovery } from "../../api/discovery/peer-discovery.ts";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually, untilTrue } from "../../testing/until.ts";
import { proxiedHeaders } from "./trust.ts";

const RULES = "/apis/resource.k8s.io/v1/devicetaintrules";
const AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
let older: TestApiServer;
let newer: TestApiServer;

const get = (path: string, headers: Record<string, string> = {}): Promise<Response> =>
  fetch(older.server + path, { headers, tls: { ca: older.ca, ...older.admin } });

async function discovered(accept = AGGREGATED): Promise<string[]> {
  const { items } = (await (await get("/apis", { accept })).json()) as { items: GroupDiscovery[] };
  return items.flatMap(({ versions = [] }) =>
    versions.flatMap(({ resources = [] }) => resources.map(({ resource }) => resource)),
  );
}

beforeAll(async () => {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "front-proxy-ca", isCa: true, ...times });
  const shared = {
    store: new MemoryStore(),
    advertiseAddress: "127.0.0.1",
    endpointReconciler: "none" as const,
    certificateHosts: ["kubernetes.default.svc"],
    proxyClient: issueCertificate(
      { commonName: "front-proxy-client", usages: ["clientAuth"], ...times },
      ca,
    ),
    requestHeaders: { ...proxiedHeaders, clientCa: ca.cert, allowedNames: ["front-proxy-client"] },
  };
  newer = await startApiServer({ ...shared, kubernetesVersion: "1.37" });
  const versions = [
    { name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } },
  ];
  const spec = {
    group: "example.com",
    scope: "Cluster",
    names: { plural: "things", kind: "Thing" },
    versions,
  };
  await newer.call("POST", CRDS, { metadata: { name: "things.example.com" }, spec });
  await untilTrue(async () => (await newer.call("GET", "/apis/example.com/v1")).code === 200);
  older = await startApiServer({ ...shared, kubernetesVersion: "1.36", peers: { ca: newer.ca } });
  await untilTrue(async () => (await get(RULES)).status === 200);
});
afterAll(async () => {
  await older?.[Symbol.asyncDispose]();
  await newer?.[Symbol.asyncDispose]();
});

test("the older server forwards writes and watches of a kind that only the newer one has", async () => {
  const watch = (await get(`${RULES}?watch=1`)).body!.getReader();
  const rule = {
    metadata: { name: "a" },
    spec: { taint: { key: "example.com/broken", effect: "NoSchedule" } },
  };
  expect((await older.call("POST", RULES, rule)).code).toBe(201);
  expect(Buffer.from((await watch.read()).value!).toString()).toContain('"ADDED"');
  await watch.cancel();
  expect(await (await get("/metrics")).text()).toContain(
    'apiserver_rerouted_request_total{code="201",group="resource.k8s.io"',
  );
});

test("a request is authorized as its user, and forwarded at most once", async () => {
  expect((await get(RULES, { "impersonate-user": "nobody" })).status).toBe(403);
  expect((await get(RULES, { "x-kubernetes-peer-proxied": "true" })).status).toBe(404);
  expect((await get("/apis/resource.k8s.io/v1/nothings")).status).toBe(404);
});

test("aggregated discovery has the peer's resources once, unless the client asks for this server's own", async () => {
  const [merged, own] = [await discovered(), await discovered(`${AGGREGATED};profile=nopeer`)];
  expect(merged.filter((name) => name === "devicetaintrules" || name === "deviceclasses")).toEqual([
    "deviceclasses",
    "devicetaintrules",
  ]);
  expect(merged).toContain("storageversionmigrations");
  expect(own).not.toContain("devicetaintrules");
});

test("a deleted CRD does not linger in the cached discovery of a peer", async () => {
  expect(await discovered()).toContain("things");
  await newer.call("DELETE", `${CRDS}/things.example.com`);
  await untilTrue(async () => !(await discovered()).includes("things"));
});

test("a peer that has stopped is forgotten", async () => {
  await newer.api.stop();
  await untilTrue(async () => (await get(RULES)).status === 404);
  await eventually(async () => expect(await discovered()).not.toContain("devicetaintrules"));
});
