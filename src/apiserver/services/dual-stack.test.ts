// Cluster IPs on dual-stack and IPv4 clusters.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { MemoryStore } from "../../store/memory.ts";
import { ApiServer } from "../mod.ts";

const services = { group: "", version: "v1", resource: "services", namespace: "default" };
const ipAddresses = { group: "networking.k8s.io", version: "v1", resource: "ipaddresses" };

const servers: ApiServer[] = [];
let dual: ApiTransport;
let single: ApiTransport;

async function start(serviceCidr: string): Promise<ApiTransport> {
  const api = new ApiServer({
    kubernetesVersion: DEFAULT_VERSION,
    store: new MemoryStore(),
    listen: [],
    tls: { cert: "", key: "", clientCa: "" },
    serviceAccount: { issuer: "https://kubernetes.default.svc", publicKeysPem: [] },
    serviceCidr,
  });
  servers.push(api);
  await api.start();
  return api.transport({ name: "admin", groups: ["system:masters"] });
}

beforeAll(async () => {
  dual = await start("10.96.0.0/16,fd96::/112");
  single = await start("10.96.0.0/16");
});
afterAll(() => Promise.all(servers.map((s) => s.stop())));

let count = 0;
const make = (admin: ApiTransport, spec: object) =>
  admin.create<core.Service>(services, {
    metadata: { name: `s${count++}` },
    spec: { selector: { app: "a" }, ports: [{ port: 80 }], ...spec },
  } as core.Service);
const patch = ({ metadata }: core.Service, spec: object) =>
  dual.patch<core.Service>({ ...services, name: metadata.name! }, "merge", { spec });
/** A Service's assigned IP family policy, its IP families, and the CIDRs of its addresses. */
const got = ({ spec }: core.Service) => [
  spec.ipFamilyPolicy,
  spec.ipFamilies?.join(),
  spec.clusterIPs
    ?.map((ip) => (ip.startsWith("10.96.") ? 4 : ip.startsWith("fd96::") ? 6 : ip))
    .join(),
];
const refused = (request: Promise<unknown>) =>
  request.then(
    () => "accepted",
    (e: Error) => e.message,
  );

test("a Service gets addresses of the families that it asks for, in its order", async () => {
  const of = async (spec: object) => got(await make(dual, spec));
  expect(await of({})).toEqual(["SingleStack", "IPv4", "4"]);
  expect(await of({ ipFamilies: ["IPv6"] })).toEqual(["SingleStack", "IPv6", "6"]);
  expect(await of({ clusterIP: "fd96::77" })).toEqual(["SingleStack", "IPv6", "6"]);
  expect(await of({ ipFamilyPolicy: "PreferDualStack" })).toEqual([
    "PreferDualStack",
    "IPv4,IPv6",
    "4,6",
  ]);
  expect(await of({ ipFamilyPolicy: "RequireDualStack", ipFamilies: ["IPv6"] })).toEqual([
    "RequireDualStack",
    "IPv6,IPv4",
    "6,4",
  ]);
  expect(await of({ ipFamilyPolicy: "PreferDualStack", clusterIP: "fd96::78" })).toEqual([
    "PreferDualStack",
    "IPv6,IPv4",
    "6,4",
  ]);
  expect(await of({ clusterIP: "None", ipFamilyPolicy: "PreferDualStack" })).toEqual([
    "PreferDualStack",
    "IPv4,IPv6",
    "None",
  ]);
  expect(got(await make(single, { ipFamilyPolicy: "PreferDualStack" }))).toEqual([
    "PreferDualStack",
    "IPv4",
    "4",
  ]);
  // A headless Service without a selector may use any family.
  expect(got(await make(single, { clusterIP: "None", selector: null }))).toEqual([
    "RequireDualStack",
    "IPv4,IPv6",
    "None",
  ]);
});

test("unavailable or inconsistent IP families get upstream's errors", async () => {
  expect(await refused(make(single, { ipFamilyPolicy: "RequireDualStack" }))).toContain(
    'spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services',
  );
  expect(await refused(make(single, { ipFamilies: ["IPv6"] }))).toContain(
    'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster',
  );
  expect(await refused(make(single, { clusterIP: "fd96::9" }))).toContain(
    "IPv6 is not configured on this cluster",
  );
  expect(await refused(make(dual, { ipFamilies: ["IPv4", "IPv6"] }))).toContain(
    "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified",
  );
  expect(await refused(make(dual, { ipFamilies: ["IPv4", "IPv4"] }))).toContain(
    'spec.ipFamilies[1]: Duplicate value: "IPv4"',
  );
  expect(await refused(make(dual, { ipFamilies: ["IPv5"] }))).toContain(
    'spec.ipFamilies[0]: Unsupported value: "IPv5"',
  );
  expect(await refused(make(dual, { ipFamilies: ["IPv4"], clusterIP: "fd96::9" }))).toContain(
    "expected an IPv4 value as indicated by `ipFamilies[0]`",
  );
});

test("a second address is added and removed with the policy, and the first stays", async () => {
  const created = await make(dual, {});
  const [first] = created.spec.clusterIPs!;
  const both = await patch(created, { ipFamilyPolicy: "RequireDualStack" });
  expect(got(both)).toEqual(["RequireDualStack", "IPv4,IPv6", "4,6"]);
  const second = both.spec.clusterIPs![1]!;
  const taken = async () =>
    (await dual.list<networking.IPAddress>(ipAddresses)).items.map((a) => a.metadata.name!);
  expect(await taken()).toContain(second);
  expect(await refused(patch(created, { clusterIPs: [first] }))).toContain(
    "must be 'SingleStack' to release the secondary cluster IP",
  );
  expect(await refused(patch(created, { ipFamilies: ["IPv6", "IPv4"] }))).toContain(
    "expected an IPv6 value",
  );
  const swapped = { clusterIP: second, clusterIPs: [second, first], ipFamilies: ["IPv6", "IPv4"] };
  expect(await refused(patch(created, swapped))).toContain("may not change once set");
  const again = await patch(created, { ipFamilyPolicy: "SingleStack" });
  expect([again.spec.clusterIPs, again.spec.ipFamilies]).toEqual([[first!], ["IPv4"]]);
  expect(await taken()).not.toContain(second);
  expect(await taken()).toContain(first!);
});
