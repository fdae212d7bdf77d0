import { expect, test } from "bun:test";
import { startApiServer } from "../testing/api-server.ts";
import { untilTrue } from "../testing/until.ts";
import { checkHostEndpoint } from "./felix/convert/calico.ts";
import { calicoCrds } from "./resources/all.ts";
import { felixSpecFor } from "./resources/felix.ts";

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const [V1, V3] = ["crd.projectcalico.org/v1", "projectcalico.org/v3"];

const ours = (kind: string) => calicoCrds.find(({ spec }) => spec.names.kind === kind)!;
const theirs = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "globalnetworksets.crd.projectcalico.org" },
  spec: {
    group: "crd.projectcalico.org",
    scope: "Cluster",
    names: { kind: "GlobalNetworkSet", plural: "globalnetworksets" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
        },
      },
    ],
  },
};
const set = (apiVersion: string, name: string, metadata = {}) => ({
  apiVersion,
  kind: "GlobalNetworkSet",
  metadata: { name, ...metadata },
  spec: { nets: ["10.0.0.0/8"] },
});
const sets = (apiVersion: string) => `/apis/${apiVersion}/globalnetworksets`;

test("both groups serve one object, with their own forms, and reject or warn of what kubun lacks", async () => {
  await using s = await startApiServer();
  for (const kind of [
    "GlobalNetworkSet",
    "BlockAffinity",
    "IPAMBlock",
    "IPAMConfiguration",
    "FelixConfiguration",
  ])
    expect((await s.call("POST", CRDS, ours(kind))).code).toBe(201);
  const annotations = { "projectcalico.org/metadata": '{"labels":{"role":"db"}}' };
  const created = await s.call("POST", sets(V1), set(V1, "a", { annotations }));
  expect(created.body.apiVersion).toBe(V1);
  const { items } = (await s.call("GET", `${sets(V3)}?labelSelector=role%3Ddb`)).body;
  expect(items).toMatchObject([{ apiVersion: V3, metadata: { uid: created.body.metadata.uid } }]);
  expect((await s.call("POST", sets(V3), set(V3, "a"))).code).toBe(409);

  const api = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const target = { group: "crd.projectcalico.org", version: "v1", resource: "globalnetworksets" };
  const { resourceVersion } = created.body.metadata;
  const change = {
    apiVersion: V3,
    kind: "GlobalNetworkSet",
    metadata: { name: "a", labels: { zone: "b" } },
  };
  await api.patch(
    { ...target, group: "projectcalico.org", version: "v3", name: "a" },
    "apply",
    change,
    { fieldManager: "test" },
  );
  const end = new AbortController();
  for await (const event of api.watch(target, { resourceVersion }, end.signal)) {
    expect(event).toMatchObject({
      type: "MODIFIED",
      object: { apiVersion: V1, metadata: { labels: { role: "db", zone: "b" } } },
    });
    end.abort();
  }

  const post = (plural: string, kind: string, spec: object) =>
    s.call("POST", `/apis/${V1}/${plural}`, {
      apiVersion: V1,
      kind,
      metadata: { name: "default" },
      spec,
    });
  await post("blockaffinities", "BlockAffinity", {
    cidr: "10.0.0.0/26",
    node: "n",
    state: "confirmed",
    deleted: "false",
  });
  expect((await s.call("GET", `/apis/${V3}/blockaffinities/default`)).body.spec.deleted).toBe(
    false,
  );
  // Upstream starts a block's sequence number at the time in nanoseconds.
  const block = {
    cidr: "10.0.0.0/32",
    allocations: [null],
    attributes: [],
    strictAffinity: false,
    unallocated: [0],
  };
  expect((await post("ipamblocks", "IPAMBlock", { ...block, sequenceNumber: 1.766e18 })).code).toBe(
    201,
  );
  await post("ipamconfigs", "IPAMConfig", { autoAllocateBlocks: true, strictAffinity: true });
  expect((await s.call("GET", `/apis/${V3}/ipamconfigurations/default`)).body.kind).toBe(
    "IPAMConfiguration",
  );

  const refused = await post("felixconfigurations", "FelixConfiguration", { bpfEnabled: true });
  expect(refused.body.message).toMatch(/spec.bpfEnabled.*does not support the eBPF data plane/);
  const tuned = await post("felixconfigurations", "FelixConfiguration", {
    bpfEnabled: false,
    floatingIPs: "Disabled",
    logSeverityScreen: "Info",
  });
  expect([tuned.code, tuned.headers.get("warning")]).toEqual([
    201,
    '299 - "spec.logSeverityScreen: accepted, but has no effect in kubun"',
  ]);
});

test.each([
  ["after", [ours("GlobalNetworkSet"), theirs], V3],
  ["before", [theirs, ours("GlobalNetworkSet")], V1],
] as const)(
  "upstream's CRD %s kubun's shares its objects, which are deleted with the last CRD",
  async (_, [first, second], version) => {
    await using s = await startApiServer();
    const counts = () =>
      Promise.all([V1, V3].map(async (v) => (await s.call("GET", sets(v))).body.items?.length));
    const remove = async (name: string) => {
      await s.call("DELETE", `${CRDS}/${name}`);
      await untilTrue(async () => (await s.call("GET", `${CRDS}/${name}`)).code === 404);
    };
    await s.call("POST", CRDS, first);
    expect((await s.call("POST", sets(version), set(version, "a"))).code).toBe(201);
    expect((await s.call("POST", CRDS, second)).code).toBe(201);
    expect(await counts()).toEqual([1, 1]);
    await remove(first.metadata.name);
    await s.call("POST", CRDS, first);
    expect(await counts()).toEqual([1, 1]);
    for (const { metadata } of [theirs, ours("GlobalNetworkSet")]) await remove(metadata.name);
    await untilTrue(async () => (await s.call("GET", sets(V1))).code === 404);
    await s.call("POST", CRDS, first);
    expect((await s.call("GET", sets(version))).body.items).toEqual([]);
  },
);

test("values that other CRDs let through do not reach nftables", () => {
  const spec = {
    natOutgoingAddress: "1.2.3.4 }",
    natPortRange: "1:2;",
    vxlanMTU: 0,
    vxlanPort: 4790,
    failsafeInboundHostPorts: [{ port: 0 }],
  };
  expect(felixSpecFor([{ metadata: { name: "default" }, spec }], "n")).toEqual({ vxlanPort: 4790 });
  expect(() =>
    checkHostEndpoint({ metadata: {}, spec: { node: "n", interfaceName: 'eth0"' } }),
  ).toThrow("invalid spec.interfaceName");
});
