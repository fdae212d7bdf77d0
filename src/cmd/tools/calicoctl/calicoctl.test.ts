// @integration
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { install } from "../../../calico/install.ts";
import { Ipam } from "../../../calico/ipam/mod.ts";
import { ipPools } from "../../../calico/ipam/model/resources.ts";
import { nodes, serviceCidrs } from "../../../client/resources.ts";
import { run } from "../../../platform/process.ts";
import { startApiServer } from "../../../testing/api-server.ts";

const main = join(import.meta.dir, "../../../main.ts");

test("calicoctl applies, lists and deletes resources, and shows IP allocations", async () => {
  await using cluster = await startApiServer();
  const api = cluster.api.transport({ name: "admin", groups: ["system:masters"] });
  await install(api, { podNetworks: ["10.244.0.0/16"], reserved: ["10.244.0.0/26"] });
  await api.create(nodes, { metadata: { name: "n1" } });
  const ipam = new Ipam(api);
  await ipam.assign({
    family: "IPv4",
    node: "n1",
    handle: "k8s.one",
    attributes: { namespace: "default", pod: "one" },
  });
  const [address] = await ipam.addressesOf("k8s.one");
  const text = [24n, 16n, 8n, 0n].map((shift) => (address!.value >> shift) & 255n).join(".");

  const dir = mkdtempSync(join(tmpdir(), "kubun-calicoctl-"));
  const file = join(dir, "pool.yaml");
  const calicoctl = async (...args: string[]) => {
    const { code, stdout, stderr } = await run([
      process.execPath,
      main,
      "calicoctl",
      ...args,
      "--kubeconfig",
      cluster.kubeconfig,
    ]);
    return code === 0 ? stdout : `${stderr}exit code ${code}\n`;
  };
  const pool = (spec: string) =>
    writeFileSync(
      file,
      `apiVersion: projectcalico.org/v3\nkind: IPPool\nmetadata: {name: more}\nspec: {cidr: 10.9.0.0/24, ${spec}}\n`,
    );
  try {
    pool("natOutgoing: true");
    expect(await calicoctl("apply", "-f", file)).toBe(
      "Successfully applied 1 'IPPool' resource(s)\n",
    );
    pool("vxlanMode: Always");
    expect(await calicoctl("apply", "-f", file)).toBe(
      "Successfully applied 1 'IPPool' resource(s)\n",
    );
    pool("nodeSelector: a = b");
    expect(await calicoctl("apply", "-f", file)).toContain("invalid spec.nodeSelector");
    pool("awsSubnetID: subnet-1");
    expect(await calicoctl("apply", "-f", file)).toContain('unknown field "spec.awsSubnetID"');
    writeFileSync(
      file,
      `{apiVersion: projectcalico.org/v3, kind: NetworkPolicy, metadata: {name: late.a, namespace: default}, spec: {tier: late}}
---
{apiVersion: projectcalico.org/v3, kind: Tier, metadata: {name: late}}`,
    );
    expect(await calicoctl("apply", "-f", file)).toBe("Successfully applied 2 resource(s)\n");
    expect(await calicoctl("delete", "-f", file, "-n", "staging")).toContain(
      "is in the namespace default, but --namespace is staging",
    );
    const listed = (await calicoctl("get", "pools", "-o", "wide"))
      .split("\n")
      .map((line) => line.split(/\s{3,}/));
    expect(listed.slice(0, 3).map((line) => line.slice(0, 5))).toEqual([
      ["NAME", "CIDR", "NAT", "IPIPMODE", "VXLANMODE"],
      ["default-ipv4-ippool", "10.244.0.0/16", "true", "Never", "Never"],
      ["more", "10.9.0.0/24", "false", "Never", "Always"],
    ]);
    expect(await calicoctl("ipam", "show")).toContain(
      "| IP Pool  | 10.244.0.0/16 | 65536     | 1 (0%)     | 64 (0%)      | 65471 (100%) |",
    );
    expect(await calicoctl("ipam", "show", "--ip", text)).toStartWith(
      `IP ${text} is in use\nHandle ID: k8s.one\n`,
    );
    expect(await calicoctl("ipam", "check")).toContain(
      `  ${text} leaked.\nFound 1 IPs that are allocated in IPAM but not actually in use.\n`,
    );
    expect(await calicoctl("delete", "ippool", "more")).toBe(
      "Successfully deleted 1 'IPPool' resource(s)\n",
    );
    pool("disabled: false");
    expect(await calicoctl("create", "-f", file)).toBe(
      "Successfully created 1 'IPPool' resource(s)\n",
    );
    pool("natOutgoing: true");
    await calicoctl("replace", "-f", file);
    await calicoctl("patch", "ippool", "more", "-p", '{"spec":{"disabled":true}}');
    await calicoctl("label", "ippool", "more", "zone=a");
    expect(await api.get({ ...ipPools, name: "more" })).toMatchObject({
      metadata: { labels: { zone: "a" } },
      spec: { natOutgoing: true, disabled: true },
    });
    expect(await calicoctl("ipam", "release", "--ip", text)).toBe(
      `Successfully released IP address ${text}\n`,
    );
    expect(await ipam.addressesOf("k8s.one")).toEqual([]);
    writeFileSync(
      file,
      'apiVersion: projectcalico.org/v3\nkind: BGPConfiguration\nmetadata: {name: default}\nspec: {asNumber: "64513"}',
    );
    expect(await calicoctl("apply", "-f", file)).toStartWith("Successfully");
    expect(
      await calicoctl("delete", "bgpconfig", "absent", "default", "--skip-not-exists"),
    ).toStartWith("Successfully deleted 1 ");
    expect(await calicoctl("ipam", "split")).toContain(
      "does not have upstream's 'calicoctl ipam split'",
    );
    expect(await calicoctl("get", "widget")).toContain(
      "resource type 'widget' is not supported; supported types are",
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("calicoctl takes Go's zero values, and warns about writes that will not work", async () => {
  await using cluster = await startApiServer();
  const api = cluster.api.transport({ name: "admin", groups: ["system:masters"] });
  await install(api, { podNetworks: ["10.244.0.0/16"], reserved: ["10.244.0.0/26"] });
  const addNode = (name: string, address: string) =>
    api.create(nodes, {
      metadata: { name, annotations: { "projectcalico.org/IPv4Address": address } },
    });
  await addNode("first", "10.244.0.1/24");
  await addNode("second", "192.0.2.2/24");
  await api.create(serviceCidrs, { metadata: { name: "more" }, spec: { cidrs: ["10.50.0.0/24"] } });
  const apply = async (...objects: [kind: string, name: string, spec: object][]) => {
    const items = objects.map(([kind, name, spec]) => ({
      apiVersion: "projectcalico.org/v3",
      kind,
      metadata: { name },
      spec,
    }));
    const argv = [
      process.execPath,
      main,
      "calicoctl",
      "apply",
      "-f",
      "-",
      "--kubeconfig",
      cluster.kubeconfig,
    ];
    const { code, stderr } = await run(argv, { input: JSON.stringify(items) });
    return [code, ...stderr.split("\n").filter(Boolean)];
  };
  const ports = Array.from({ length: 60 }, (_, i) => i + 1);
  const nets = Array.from({ length: 300 }, (_, i) => `fd00:${i}::/32`);
  const rule = { action: "Allow", protocol: "6", source: { nets }, destination: { ports } };
  expect(
    await apply(
      ["IPPool", "default-ipv4-ippool", { cidr: "10.244.0.0/16", ipipMode: "" }],
      ["IPPool", "services", { cidr: "10.50.0.0/16", blockSize: 0 }],
      ["IPPool", "hosts", { cidr: "192.0.2.128/26" }],
      ["IPPool", "lb", { cidr: "192.0.2.192/26", allowedUses: ["LoadBalancer"] }],
      ["BGPPeer", "all", { peerSelector: "all()", asNumber: 0, filters: ["later", "none"] }],
      ["BGPFilter", "later", { exportV4: [{ action: "Accept", asPathPrefix: ["1.2"] }] }],
      ["GlobalNetworkPolicy", "wide", { types: [], ingress: [rule] }],
    ),
  ).toEqual([
    0,
    "kubun: warning: the IPPool services overlaps the Service CIDR 10.50.0.0/24",
    "kubun: warning: the IPPool hosts overlaps the network 192.0.2.0/24 of the node second",
    "kubun: warning: the BGPPeer all has no session until the BGPFilter none exists",
  ]);
  const policies = { ...ipPools, resource: "globalnetworkpolicies" };
  expect((await api.list(policies, { fieldSelector: "spec.tier=default" })).items).toHaveLength(1);

  const conditions = [{ type: "NetworkUnavailable", status: "False", reason: "CalicoIsUp" }];
  await api.create(nodes, { metadata: { name: "on-etcd" }, status: { conditions } });
  expect(await apply(["Tier", "t", {}])).toEqual([
    0,
    expect.stringContaining("set ETCD_ENDPOINTS"),
  ]);
});
