// A test host, started with `unshare --net --mount`. It runs `kubun calico node` against an API server with
// two nodes and only the crd.projectcalico.org CRDs, and prints the result.

import { formatAddress } from "../../../api/rules/ip.ts";
import { synthesizeV1Crd } from "../../../apiserver/customresources/kind/calico.ts";
import { builtin, events, nodes, resource } from "../../../client/resources.ts";
import { run } from "../../../platform/process.ts";
import { startApiServer } from "../../../testing/api-server.ts";
import { executable } from "../../../testing/executable.ts";
import { until, untilTrue } from "../../../testing/until.ts";
import { Ipam } from "../../ipam/mod.ts";
import { ipPools, ipReservations } from "../../ipam/model/resources.ts";
import { datastoreTransport } from "../../model/datastore-transport.ts";
import { calicoCrds } from "../../resources/all.ts";
import { createDefaultPools } from "../startup.ts";

const ip = async (line: string) => (await run(["ip", ...line.split(" ")])).stdout.trim();

await run(["mount", "-t", "tmpfs", "lib", "/var/lib"]);
for (const line of [
  "link set lo up",
  "link add up0 type veth peer name far0",
  "link set far0 up",
  "addr add 192.0.2.1/24 dev up0",
  "link set up0 up",
])
  await ip(line);

await using server = await startApiServer();
const direct = server.api.transport({ name: "admin", groups: ["system:masters"] });
for (const definition of calicoCrds) {
  const v1Crd = synthesizeV1Crd(definition as never);
  if (!v1Crd) continue;
  const { apiVersion, kind, metadata, spec } = v1Crd;
  await direct.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), {
    apiVersion,
    kind,
    metadata: { name: metadata.name },
    spec,
  });
  await untilTrue(
    async () =>
      (await server.call("GET", `/apis/${spec.group}/v1/${spec.names.plural}`)).code === 200,
  );
}
const api = datastoreTransport(direct, "crd.projectcalico.org/v1");
await createDefaultPools(api, { CALICO_IPV4POOL_CIDR: "10.8.0.0/16" });
for (const n of [1, 2]) {
  const annotations = {
    "projectcalico.org/IPv4Address": `192.0.2.${n}/24`,
    "projectcalico.org/IPv4VXLANTunnelAddr": "10.8.200.0",
  };
  await api.create(nodes, { metadata: { name: `n${n}`, ...(n === 2 ? { annotations } : {}) } });
}
await resource(api, nodes).patch(
  "n1",
  "merge",
  { status: { addresses: [{ type: "InternalIP", address: "192.0.2.1" }] } },
  { subresource: "status" },
);
const ipam = new Ipam(api);
const own = formatAddress(await ipam.assign({ family: "IPv4", node: "n1", handle: "a" }));
const other = formatAddress(await ipam.assign({ family: "IPv4", node: "n2", handle: "b" }));
await resource(api, ipPools).patch("default-ipv4-ippool", "merge", {
  spec: { vxlanMode: "Always" },
});

const probe = async (...flags: string[]): Promise<string> => {
  const { code, stdout } = await run([executable, "calico-node", ...flags]);
  return `${code} ${stdout}`.trim();
};
const probeBeforeStart = await probe("-felix-live");

const child = Bun.spawn([executable, "calico", "node", `--kubeconfig=${server.kubeconfig}`], {
  env: {
    ...process.env,
    NODENAME: "n1",
    IP: "autodetect",
    IP_AUTODETECTION_METHOD: "can-reach=192.0.2.2",
    FELIX_DEFAULTENDPOINTTOHOSTACTION: "DROP",
    FELIX_HEALTHENABLED: "true",
    CALICO_NETWORKING_BACKEND: process.argv[2],
  },
  stdin: "ignore",
  stdout: "ignore",
  stderr: "inherit",
});
/** Polls until the result is not empty. */
const untilOutput = (poll: () => Promise<string>): Promise<string> =>
  until(String(poll), () => {
    if (child.exitCode !== null)
      throw new Error(`calico node ended with exit code ${child.exitCode}`);
    return poll();
  });
const blackhole = await untilOutput(() => ip("route show type blackhole proto 108"));
const overlay = await untilOutput(() => ip("route show dev vxlan.calico proto 80"));
const nat = await untilOutput(
  async () => (await run(["nft", "list", "table", "ip", "calico-nat"])).stdout,
);
const ready = await untilOutput(async () =>
  (await fetch("http://127.0.0.1:9091/readyz").catch(() => undefined))?.status === 200
    ? "ready"
    : "",
);
await untilOutput(
  async () => (await run(["nft", "list", "chain", "ip", "calico", "pods-to-host"])).stdout,
);
const probes = [
  probeBeforeStart,
  await probe("-felix-live", "-bird-live"),
  await probe("-felix-ready"),
  await probe("-felix-ready", "-bird-ready"),
  await probe("-shutdown"),
];
const listensForBgp = (await run(["ss", "-Hltn", "sport", "179"])).stdout !== "";
const { metadata } = await resource(api, nodes).get("n1");
await ip("link add later0 type bridge");
await untilTrue(async () => {
  const { annotations = {} } = (await resource(api, nodes).get("n1")).metadata;
  return Boolean(annotations["projectcalico.org/Interfaces"]?.includes('{"name":"later0"}'));
});
await ip("link set up0 mtu 1400");
await untilTrue(async () => (await ip("link show vxlan.calico")).includes("mtu 1350"));
// Without a VXLAN pool, the device is removed and its address is released.
await resource(api, ipPools).patch("default-ipv4-ippool", "merge", {
  spec: { vxlanMode: "Never" },
});
const left = await untilOutput(async () => {
  const { metadata: now } = await resource(api, nodes).get("n1");
  const isGone =
    (await ip("link show vxlan.calico")) === "" &&
    !now.annotations?.["projectcalico.org/IPv4VXLANTunnelAddr"];
  return isGone ? `${(await ipam.addressesOf("vxlan-tunnel-addr-n1")).length} addresses` : "";
});
// A pool whose tunnel lacks the kernel's module, or an address, fails alone.
await api.create(ipPools, {
  metadata: { name: "ipip" },
  spec: { cidr: "10.10.0.0/26", ipipMode: "Always", assignmentMode: "Manual" },
});
const cidr = "10.9.0.0/26";
await api.create(ipReservations, { metadata: { name: "all" }, spec: { reservedCIDRs: [cidr] } });
await api.create(ipPools, {
  metadata: { name: "full" },
  spec: { cidr, vxlanMode: "Always", assignmentMode: "Manual" },
});
const fullPool = await untilOutput(async () => {
  const { items } = await resource(direct, events).list();
  return items.find(({ reason }) => reason === "NoTunnelAddress")?.note ?? "";
});
await untilTrue(async () => {
  const { items } = await resource(direct, events).list();
  const { stdout } = await run(["ip", "link", "show", "type", "ipip"]);
  return stdout !== "" || items.some(({ reason }) => reason === "NoTunnelDevice");
});
probes.push(await probe("-felix-ready"));
child.kill();
process.stdout.write(
  JSON.stringify({
    own,
    other,
    blackhole,
    overlay,
    nat,
    ready,
    left,
    fullPool,
    probes,
    listensForBgp,
    annotations: metadata.annotations,
    code: await child.exited,
  }),
);
process.exit(0);
