// @integration
import { expect, test } from "bun:test";
import { startApiServer } from "../testing/api-server.ts";
import { install } from "./install.ts";
import { ipPools } from "./ipam/model/resources.ts";

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

test("default pools are created once, and users' changes to pools and CRDs are kept", async () => {
  await using cluster = await startApiServer();
  const api = cluster.api.transport({ name: "admin", groups: ["system:masters"] } as never);
  const wanted = { podNetworks: ["10.244.0.0/16", "fd00::/64"], reserved: ["10.244.0.0/26"] };
  await install(api, wanted);
  const pools = async () =>
    (await api.list<{ metadata: { name: string } }>(ipPools)).items.map(
      ({ metadata }) => metadata.name,
    );
  expect(await pools()).toEqual(["default-ipv4-ippool", "default-ipv6-ippool"]);
  const information = async () =>
    (await cluster.call("GET", "/apis/projectcalico.org/v3/clusterinformations/default")).body.spec;
  const { clusterGUID, ...rest } = await information();
  expect(rest).toEqual({ clusterType: "k8s,bgp", datastoreReady: true });
  await api.delete({ ...ipPools, name: "default-ipv6-ippool" });
  // Simulates a CRD from an earlier version, or one that a user replaced.
  const change = async (name: string, metadata: object) => {
    const { body } = await cluster.call("GET", `${CRDS}/${name}`);
    const [version] = body.spec.versions;
    const spec = { ...body.spec, versions: [{ ...version, additionalPrinterColumns: [] }] };
    const { code } = await cluster.call("PUT", `${CRDS}/${name}`, {
      ...body,
      spec,
      metadata: { ...body.metadata, ...metadata },
    });
    expect(code).toBe(200);
  };
  await change("ippools.projectcalico.org", { annotations: { "kubun.dev/installed": "earlier" } });
  await change("tiers.projectcalico.org", { annotations: {} });
  await install(api, wanted);
  expect(await pools()).toEqual(["default-ipv4-ippool"]);
  expect((await information()).clusterGUID).toBe(clusterGUID);
  const columns = async (name: string) =>
    (await cluster.call("GET", `${CRDS}/${name}`)).body.spec.versions[0].additionalPrinterColumns
      ?.length;
  expect(await columns("ippools.projectcalico.org")).toBe(2);
  expect(await columns("tiers.projectcalico.org")).not.toBe(1);
});

test.each(["projectcalico.org/v3", "crd.projectcalico.org/v1"])(
  "a user can create each default object once, as %s",
  async (apiVersion) => {
    await using cluster = await startApiServer();
    const api = cluster.api.transport({ name: "admin", groups: ["system:masters"] });
    const options = { podNetworks: [], reserved: [] };
    await install(api, options);
    const pathOf = (kind: string) => `/apis/${apiVersion}/${kind.toLowerCase()}s`;
    const create = async (kind: string, spec: object) =>
      (
        await cluster.call("POST", pathOf(kind), {
          apiVersion,
          kind,
          metadata: { name: "default" },
          spec,
        })
      ).code;
    const failsafeInboundHostPorts = [{ port: 80, net: "203.0.113/24" }];
    expect(await create("FelixConfiguration", { failsafeInboundHostPorts })).toBe(422);
    const objects = Object.entries({
      FelixConfiguration: { vxlanPort: 4790 },
      BGPConfiguration: { asNumber: 65_001 },
      Tier: { order: 1_000_000 },
    });
    for (const [kind, spec] of objects) expect(await create(kind, spec)).toBe(201);
    await install(api, options);
    for (const [kind, spec] of objects) {
      expect(await create(kind, spec)).toBe(409);
      expect((await cluster.call("GET", `${pathOf(kind)}/default`)).body.spec).toMatchObject(spec);
    }
  },
);
