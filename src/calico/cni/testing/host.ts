// A test host, started with `unshare --net`. It runs an API server, connects pods through the CNI
// plugin, and prints their connectivity.
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { HttpTransport } from "../../../client/http.ts";
import { nodes, pods, serviceAccounts } from "../../../client/resources.ts";
import { createNamespaces, linkUp, removeNamespace } from "../../../platform/linux/netns.ts";
import { run } from "../../../platform/process.ts";
import { startApiServer } from "../../../testing/api-server.ts";
import { ipPools } from "../../ipam/model/resources.ts";
import { ipamDefinitions } from "../../resources/ipam.ts";

const dir = process.argv[2]!;
const bin = join(import.meta.dir, "../../../../bin/kubun");

await run(["ip", "link", "set", "lo", "up"]);
writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
writeFileSync("/proc/sys/net/ipv6/conf/all/forwarding", "1");
mkdirSync(join(dir, "bin"));
for (const name of ["calico", "calico-ipam"]) symlinkSync(bin, join(dir, "bin", name));

await using api = await startApiServer();
for (const definition of ipamDefinitions)
  await api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition);
const transport = new HttpTransport({
  server: api.server,
  ca: api.ca,
  cert: api.admin.cert,
  key: api.admin.key,
});
const createPool = async (name: string, spec: object): Promise<void> => {
  const { code } = await api.call("POST", "/apis/projectcalico.org/v3/ippools", {
    apiVersion: "projectcalico.org/v3",
    kind: "IPPool",
    metadata: { name },
    spec,
  });
  // Retry until the CRD is served.
  if (code === 404) await createPool(name, spec);
};
await createPool("v4", { cidr: "10.7.0.0/16" });
await createPool("v6", { cidr: "fd07::/112" });
await transport.create(nodes, { metadata: { name: "n1" } });
await transport.create(
  { ...serviceAccounts, namespace: "default" },
  { metadata: { name: "default" } },
);

const plugin = async (
  type: string,
  command: string,
  pod: string,
  overrides: object = {},
  sandbox = `id-${pod}`,
) => {
  const config = {
    cniVersion: "1.0.0",
    name: "k8s",
    type,
    nodename: "n1",
    kubernetes: { kubeconfig: api.kubeconfig },
    mtu: 1400,
    ipam: { type: "calico-ipam", assign_ipv6: "true" },
    ...overrides,
  };
  const { code, stdout } = await run([join(dir, "bin", type)], {
    input: JSON.stringify(config),
    env: {
      PATH: process.env.PATH,
      CNI_COMMAND: command,
      CNI_CONTAINERID: sandbox,
      CNI_IFNAME: "eth0",
      CNI_NETNS: join(dir, pod),
      CNI_ARGS: `IgnoreUnknown=1;K8S_POD_NAMESPACE=default;K8S_POD_NAME=${pod}`,
    },
  });
  return { code, result: stdout === "" ? undefined : JSON.parse(stdout) };
};

const start = async (name: string, annotations: Record<string, string> = {}) => {
  const spec = { nodeName: "n1", containers: [{ name: "c", image: "i" }] };
  await transport.create(
    { ...pods, namespace: "default" },
    { metadata: { name, annotations }, spec },
  );
  createNamespaces({ net: join(dir, name) }, () => linkUp("lo"));
  // A namespace inherits this from the machine.
  await run(["nsenter", `--net=${join(dir, name)}`, "tee", "/proc/sys/net/ipv4/ip_forward"], {
    input: "1",
  });
  return plugin("calico", "ADD", name);
};

const one = await start("one", {
  "qos.projectcalico.org/ingressBandwidth": "10M",
  "qos.projectcalico.org/egressBandwidth": "2M",
});
const qdiscs = async (inside: readonly string[]) =>
  (await run([...inside, "tc", "qdisc", "show"])).stdout.match(/tbf .* rate (\S+)/)?.[1];
const rates = [await qdiscs([]), await qdiscs(["nsenter", `--net=${join(dir, "one")}`, "--"])];
const two = await start("two", {
  "cni.projectcalico.org/ipAddrs": '["10.7.9.9"]',
  "cni.projectcalico.org/hwAddr": "02:00:00:00:00:07",
});
const twoAddresses = await run([
  "ip",
  "-oneline",
  "address",
  "show",
  two.result.interfaces[0].name,
]);
const bad = await start("bad", { "cni.projectcalico.org/ipAddrs": '["10.7.9.9"]' });
const canPing = async (from: string | undefined, address: string) => {
  const inside = from ? ["nsenter", `--net=${join(dir, from)}`, "--"] : [];
  return (await run([...inside, "busybox", "ping", "-c", "1", "-W", "30", address])).code === 0;
};
const [v4, v6] = one.result.ips.map(
  ({ address }: { address: string }) => address.split("/")[0],
) as [string, string];
const reached = [
  await canPing("two", v4),
  await canPing(undefined, v6),
  await canPing("one", "10.7.9.9"),
];
const forwardsIn = async (pod: string) =>
  (await run(["nsenter", `--net=${join(dir, pod)}`, "cat", "/proc/sys/net/ipv4/ip_forward"]))
    .stdout;
const forwards = [await forwardsIn("two")];
const checked = await plugin("calico", "CHECK", "one", { prevResult: one.result });
const ended = await plugin("calico", "DEL", "one");
const checkedAfterDelete = await plugin("calico", "CHECK", "one", { prevResult: one.result });
const whileConnected = await plugin("calico", "ADD", "two", {}, "second");
await run(["ip", "link", "delete", two.result.interfaces[0].name]);
const forwarding = { container_settings: { allow_ip_forwarding: true } };
const afterReboot = await plugin("calico", "ADD", "two", forwarding, "third");
forwards.push(await forwardsIn("two"));
const blocks = await transport.list<{ spec: { allocations: (number | null)[] } }>({
  ...ipPools,
  resource: "ipamblocks",
});
const left = blocks.items.flatMap(({ spec }) => spec.allocations).filter((a) => a !== null).length;
const ipam = await plugin("calico-ipam", "ADD", "alone");
const version = await plugin("calico", "VERSION", "none");
for (const pod of ["one", "two", "bad"]) removeNamespace(join(dir, pod));
process.stdout.write(
  JSON.stringify({
    one,
    two,
    twoAddresses: twoAddresses.stdout,
    bad,
    whileConnected,
    afterReboot,
    rates,
    forwards,
    reached,
    checked,
    ended,
    lacks: checkedAfterDelete,
    left,
    ipam,
    version,
  }),
);
process.exit(0);
