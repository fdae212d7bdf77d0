// A test host, started with `unshare --net`. It runs our API server, IPAM and CNI plugin with
// upstream's Felix and calicoctl, and prints the results.
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { HttpTransport } from "../../client/http.ts";
import {
  type Collection,
  namespaces,
  networkPolicies,
  nodes,
  pods,
  serviceAccounts,
} from "../../client/resources.ts";
import { createNamespaces, linkUp, removeNamespace } from "../../platform/linux/netns.ts";
import { run } from "../../platform/process.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import { install } from "../install.ts";

const [programs, dir] = process.argv.slice(2) as [string, string];
const READY = "http://127.0.0.1:9099/readiness";

await run(["ip", "link", "set", "lo", "up"]);
// Upstream's Felix writes /var/lib/calico/mtu.
await run(["mount", "-t", "tmpfs", "lib", "/var/lib"]);
writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
mkdirSync(join(dir, "bin"));
for (const name of ["calico", "calico-ipam"])
  symlinkSync(join(import.meta.dir, "../../../bin/kubun"), join(dir, "bin", name));

await using api = await startApiServer();
const transport = new HttpTransport({
  server: api.server,
  ca: api.ca,
  cert: api.admin.cert,
  key: api.admin.key,
});
await install(transport, { podNetworks: ["10.7.0.0/16"], reserved: [] });
await transport.create(nodes, {
  metadata: { name: "n1", annotations: { "projectcalico.org/IPv4Address": "192.0.2.1/24" } },
});
const inDefault = <T extends Collection>(of: T) => ({ ...of, namespace: "default" });
await transport.create(namespaces, { metadata: { name: "default" } }).catch(() => undefined);
await transport.create(inDefault(serviceAccounts), { metadata: { name: "default" } });

const plugin = async (command: string, pod: string) => {
  const config = {
    cniVersion: "1.0.0",
    name: "k8s",
    type: "calico",
    nodename: "n1",
    kubernetes: { kubeconfig: api.kubeconfig },
    ipam: { type: "calico-ipam" },
  };
  const env = {
    PATH: process.env.PATH,
    CNI_COMMAND: command,
    CNI_CONTAINERID: `id-${pod}`,
    CNI_IFNAME: "eth0",
    CNI_NETNS: join(dir, pod),
    CNI_ARGS: `IgnoreUnknown=1;K8S_POD_NAMESPACE=default;K8S_POD_NAME=${pod}`,
  };
  return (await run([join(dir, "bin/calico")], { input: JSON.stringify(config), env })).stdout;
};
const start = async (name: string): Promise<string> => {
  const spec = { nodeName: "n1", containers: [{ name: "c", image: "i" }] };
  await transport.create(inDefault(pods), { metadata: { name, labels: { app: name } }, spec });
  createNamespaces({ net: join(dir, name) }, () => linkUp("lo"));
  const ip = JSON.parse(await plugin("ADD", name)).ips[0].address.split("/")[0];
  const status = { phase: "Running", podIP: ip, podIPs: [{ ip }] };
  await transport.patch({ ...inDefault(pods), name, subresource: "status" }, "merge", { status });
  return ip;
};
const [, two] = [await start("one"), await start("two")];

const datastore = {
  KUBECONFIG: api.kubeconfig,
  DATASTORE_TYPE: "kubernetes",
  CALICO_API_GROUP: "projectcalico.org/v3",
};
const path = { PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const felix = Bun.spawn([join(programs, "calico-felix")], {
  stdout: Bun.file(join(dir, "felix.log")),
  stderr: "ignore",
  env: {
    ...path,
    ...datastore,
    FELIX_DATASTORETYPE: "kubernetes",
    FELIX_FELIXHOSTNAME: "n1",
    FELIX_HEALTHENABLED: "true",
    FELIX_ENDPOINTSTATUSPATHPREFIX: dir,
    FELIX_NFTABLESMODE: "Enabled",
    FELIX_IPV6SUPPORT: "false",
    FELIX_USAGEREPORTINGENABLED: "false",
    FELIX_LOGFILEPATH: "none",
    FELIX_LOGSEVERITYFILE: "none",
    FELIX_LOGSEVERITYSYS: "none",
    FELIX_LOGSEVERITYSCREEN: "Warning",
    // A Felix that was built without cgo cannot clean up BPF programs.
    FELIX_DebugSkipCTLBCleanup: "true",
    FELIX_XDPENABLED: "false",
  },
});

const untilWithFelix = (condition: () => Promise<boolean>): Promise<boolean> =>
  until(String(condition), () => {
    if (felix.exitCode !== null) throw new Error(`Felix ended with exit code ${felix.exitCode}`);
    return condition();
  });
const reaches = async () =>
  (
    await run([
      "nsenter",
      `--net=${join(dir, "one")}`,
      "--",
      "busybox",
      "ping",
      "-c",
      "1",
      "-W",
      "1",
      two,
    ])
  ).code === 0;

const isReady = await untilWithFelix(
  async () => (await fetch(READY).catch(() => undefined))?.status === 200,
);
const open = await untilWithFelix(reaches);
/** Whether a deny-all policy is enforced exactly while it exists. */
const isEnforced = async (of: Collection, spec: object) => {
  await transport.create(inDefault(of), {
    apiVersion: `${of.group}/${of.version}`,
    kind: of.kind,
    metadata: { name: "closed" },
    spec,
  });
  const blocked = await untilWithFelix(async () => !(await reaches()));
  await transport.delete({ ...inDefault(of), name: "closed" });
  return blocked && (await untilWithFelix(reaches));
};
const calicoPolicies = { ...networkPolicies, group: "projectcalico.org", version: "v3" };
const kubernetes = await isEnforced(networkPolicies, {
  podSelector: { matchLabels: { app: "two" } },
  policyTypes: ["Ingress"],
});
const calico = await isEnforced(calicoPolicies, {
  selector: "app == 'one'",
  types: ["Egress"],
  egress: [{ action: "Deny" }],
});
felix.kill();
await felix.exited;

const check = await run(
  [join(programs, "calicoctl"), "--allow-version-mismatch", "ipam", "check"],
  { env: { ...path, ...datastore } },
);
for (const pod of ["one", "two"]) {
  await plugin("DEL", pod);
  removeNamespace(join(dir, pod));
}
const ipam = check.stdout.trim().split("\n").at(-1);
process.stdout.write(JSON.stringify({ isReady, open, kubernetes, calico, ipam }));
process.exit(0);
