// The effects of kube-proxy's flags, on both sides, in the network namespaces of a test node.
//
// @long
// @peers upstream
// @reads src/components/proxy/ src/cmd/components/proxy.ts src/proxy/local-traffic.ts src/proxy/conntrack-

import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import { unusedProxyFlags } from "../../../src/components/proxy/upstream.ts";
import { run } from "../../../src/platform/process.ts";
import { sh, TestNode } from "../../../src/proxy/testing.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { DEADLINE, eventually } from "../../../src/testing/until.ts";
import { comparedVersion } from "../setup.ts";
import {
  commandOf,
  IGNORED_FLAG,
  needsOf,
  type Side,
  sides,
  silentFlagsOf,
  Workspace,
} from "./programs.ts";

setDefaultTimeout(2 * DEADLINE);

const API_ADDRESS = "10.97.0.1";
const CLUSTER_IP = "10.96.0.80";
const CLIENT_POD = "10.99.0.3";
const OUTSIDE = "10.98.0.2";
/** The source of masqueraded traffic to pods. */
const BRIDGE = "10.99.0.1";

const stack = new AsyncDisposableStack();
let node: TestNode;
let api: TestApiServer;
let bridgeName: string;
const lacksNode = lacks("root", "nft", "ip", "curl", "conntrack", "iptables");

beforeAll(async () => {
  if (lacksNode) return;
  node = stack.use(await TestNode.make(2));
  const link = `${node.name.slice(-6)}api`;
  await sh(
    "sh",
    "-ec",
    `ip link add ${link} type veth peer name api netns ${node.name}
    ip addr add ${API_ADDRESS}/24 dev ${link}; ip link set ${link} up
    ip -n ${node.name} addr add 10.97.0.2/24 dev api; ip -n ${node.name} link set api up`,
  );
  bridgeName = JSON.parse(await node.in("node", "ip", "-j", "link", "show", "type", "bridge"))[0]
    .ifname;
  const listen = [{ host: API_ADDRESS, port: 0 }];
  api = stack.use(
    await startApiServer({
      kubernetesVersion: comparedVersion,
      listen,
      certificateHosts: [API_ADDRESS],
    }),
  );
  await node.serve(0, 8080, "web");
  await node.serve("outside", 8080, "outside");
  await api.call("POST", "/api/v1/nodes", {
    metadata: { name: "n" },
    spec: { podCIDR: node.podCidr },
    status: { addresses: [{ type: "InternalIP", address: "10.97.0.2" }] },
  });
  await api.call("POST", "/api/v1/namespaces/default/services", {
    metadata: { name: "web" },
    spec: { type: "NodePort", clusterIP: CLUSTER_IP, ports: [{ port: 80, nodePort: 30080 }] },
  });
  await api.call("POST", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", {
    metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    endpoints: [{ addresses: [node.podIP(0)], nodeName: "n" }],
    ports: [{ name: "", port: 8080 }],
  });
});
afterAll(() => stack.disposeAsync());

const proxyOf = (side: Side, flags: readonly string[]): string[] => [
  ...node.prefix("node"),
  ...commandOf(side, "kube-proxy"),
  "--hostname-override=n",
  // The size of the conntrack table belongs to the whole machine.
  ...(flags.some((flag) => flag.startsWith("--config="))
    ? []
    : [`--kubeconfig=${api.kubeconfig}`, "--conntrack-max-per-core=0"]),
  ...flags,
];

const isAnswering = (address: string): Promise<boolean> =>
  run([...node.prefix("node"), "curl", "-sf", "--max-time", "5", address]).then(
    ({ code }) => code === 0,
  );

/** Starts kube-proxy on a node without rules, and waits until it serves the Service. */
async function start(side: Side, space: Workspace, ...flags: string[]) {
  await node.in("node", "nft", "flush", "ruleset");
  return space.start(proxyOf(side, flags), () => node.reaches(1, CLUSTER_IP, 1));
}

/** The client addresses that the Service's pod sees, for a pod and for a host outside. */
const seenClients = (): Promise<string[]> =>
  Promise.all(
    ([1, "outside"] as const).map(
      async (from) => (await node.get(from, CLUSTER_IP)).split(" ")[1]!,
    ),
  );

const conntrack = async (name: string): Promise<number> =>
  Number(await node.in("node", "cat", `/proc/sys/net/netfilter/nf_conntrack_${name}`));

/** The sum of a metric's series. */
async function metric(name: string): Promise<number> {
  const text = await node.in("node", "curl", "-sf", "127.0.0.1:10249/metrics");
  const series = new RegExp(`^kubeproxy_sync_proxy_rules_${name}\\S* (\\S+)$`, "gm");
  return [...text.matchAll(series)].reduce((sum, [, value]) => sum + Number(value), 0);
}

let changes = 0;

/** Gives the Service another external IP, and waits until kube-proxy has seen that. */
async function changeService(): Promise<void> {
  const seen = (): Promise<number> => metric("service_changes_total");
  const before = await seen();
  const patch = { spec: { externalIPs: [`192.0.2.${++changes}`] } };
  const path = "/api/v1/namespaces/default/services/web";
  await api.call("PATCH", path, patch, "application/merge-patch+json");
  await eventually(async () => expect(await seen()).toBeGreaterThan(before));
}

function testSyncPeriods(side: Side, mode: "iptables" | "ipvs"): void {
  test(`--${mode}-sync-period sets how often flushed rules are restored`, async () => {
    await using space = new Workspace();
    const periods = [`--${mode}-sync-period=500ms`, `--${mode}-min-sync-period=100ms`];
    await start(side, space, `--proxy-mode=${mode}`, ...periods);
    // At the default of 30s, five repairs exceed the deadline.
    let flushes = 0;
    await eventually(async () => {
      expect(await node.reaches(1, CLUSTER_IP, 1)).toBe(true);
      await node.in("node", "nft", "flush", "ruleset");
      expect(++flushes).toBe(6);
    });
  });

  test.each([
    ["1ms", true],
    ["1h", false],
  ])(
    `with --${mode}-min-sync-period=%s, each change gets its own sync: %p`,
    async (period, isPrompt) => {
      await using space = new Workspace();
      const periods = [`--${mode}-sync-period=1h`, `--${mode}-min-sync-period=${period}`];
      await start(side, space, `--proxy-mode=${mode}`, ...periods);
      const syncs = (): Promise<number> => metric("duration_seconds_count");
      // The first changes may use up a burst.
      for (let n = 0; n < 3; n++) await changeService();
      for (let n = 0; n < 5; n++) {
        const before = await syncs();
        await changeService();
        if (isPrompt) await eventually(async () => expect(await syncs()).toBeGreaterThan(before));
        else expect(await syncs()).toBe(before);
      }
    },
  );
}

for (const side of sides)
  describe.skipIf(lacksNode || lacks(...needsOf(side, "kube-proxy")))(side, () => {
    test.each([
      ["", [CLIENT_POD, OUTSIDE]],
      ["--cluster-cidr=10.99.0.0/16", [CLIENT_POD, BRIDGE]],
      ["--masquerade-all --iptables-masquerade-bit=3", [BRIDGE, BRIDGE]],
      ["--detect-local-mode=NodeCIDR --cluster-cidr=10.0.0.0/8", [CLIENT_POD, BRIDGE]],
      ["--detect-local-mode=BridgeInterface --pod-bridge-interface=NAME", [CLIENT_POD, BRIDGE]],
      [
        "--detect-local-mode=InterfaceNamePrefix --pod-interface-name-prefix=PREFIX",
        [CLIENT_POD, BRIDGE],
      ],
      [
        "--detect-local-mode=InterfaceNamePrefix --pod-interface-name-prefix=none",
        [BRIDGE, BRIDGE],
      ],
    ])("in the iptables mode with '%s', a pod sees the clients %p", async (line, clients) => {
      await using space = new Workspace();
      const flags = line.replace("NAME", bridgeName).replace("PREFIX", bridgeName.slice(0, -1));
      await start(side, space, "--proxy-mode=iptables", ...(flags.match(/\S+/g) ?? []));
      expect(await seenClients()).toEqual([...clients]);
      expect(await node.get(1, `${OUTSIDE}:8080`), "egress").toBe(`outside ${CLIENT_POD}`);
      if (line.includes("-bit"))
        expect(await node.in("node", "nft", "list", "ruleset")).toMatch(/0x0*8\b/);
    });

    test("a configuration file sets conntrack timeouts, addresses without ports, and only its mode's section", async () => {
      await using space = new Workspace();
      const config = space.file("config", {
        apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
        kind: "KubeProxyConfiguration",
        clientConnection: { kubeconfig: api.kubeconfig },
        mode: "nftables",
        iptables: { masqueradeAll: true },
        healthzBindAddress: "127.0.0.2",
        metricsBindAddress: "127.0.0.3",
        bindAddress: node.ip,
        nodePortAddresses: ["primary"],
        oomScoreAdj: 123,
        conntrack: {
          maxPerCore: 0,
          tcpBeLiberal: true,
          tcpEstablishedTimeout: "2h",
          tcpCloseWaitTimeout: "3m",
          udpTimeout: "41s",
          udpStreamTimeout: "142s",
        },
      });
      const proxy = await start(side, space, `--config=${config}`);
      expect(await seenClients()).toEqual([CLIENT_POD, OUTSIDE]);
      const names = [
        "tcp_be_liberal",
        "tcp_timeout_established",
        "tcp_timeout_close_wait",
        "udp_timeout",
        "udp_timeout_stream",
      ];
      await eventually(async () =>
        expect(await Promise.all(names.map(conntrack))).toEqual([1, 7200, 180, 41, 142]),
      );
      const addresses = [
        "127.0.0.2:10256/livez",
        "127.0.0.3:10249/metrics",
        "127.0.0.1:10256/livez",
        `${node.ip}:30080`,
        "10.97.0.2:30080",
      ];
      expect(await Promise.all(addresses.map(isAnswering))).toEqual([
        true,
        true,
        false,
        true,
        false,
      ]);
      expect(readFileSync(`/proc/${proxy.pid}/oom_score_adj`, "utf8")).toBe("123\n");
      expect(proxy.log()).not.toContain(" is ignored");
    });

    test("--init-only sets the sysctls and exits", async () => {
      const seconds = side === "kubun" ? 51 : 52;
      const flags = ["--init-only", `--conntrack-udp-timeout=${seconds}s`];
      expect((await run(proxyOf(side, flags))).code).toBe(0);
      expect(await conntrack("udp_timeout")).toBe(seconds);
    });

    test("with the silent values, Services work, and there are no profiles or ARP settings", async () => {
      await using space = new Workspace();
      const silent = await silentFlagsOf(side, "kube-proxy", unusedProxyFlags);
      const arpIgnore = (): Promise<string> =>
        node.in("node", "cat", "/proc/sys/net/ipv4/conf/all/arp_ignore");
      const before = await arpIgnore();
      const proxy = await start(side, space, ...silent);
      const paths = ["127.0.0.1:10249/metrics", "127.0.0.1:10249/debug/pprof/"];
      expect(await Promise.all(paths.map(isAnswering))).toEqual([true, false]);
      expect(await arpIgnore()).toBe(before);
      expect(proxy.log()).not.toMatch(IGNORED_FLAG);
    });

    testSyncPeriods(side, "iptables");

    test.each([
      ["--conntrack-max-per-core=0 --conntrack-min=900000", 1000, 100],
      ["--conntrack-max-per-core=1 --conntrack-min=200000", 200_000, 50_000],
      ["--conntrack-max-per-core=400000", 400_000 * cpus().length, 100_000 * cpus().length],
    ])("with %s, conntrack has %d entries in %d buckets", async (line, entries, buckets) => {
      await using space = new Workspace();
      const max = space.file("max", "1000");
      const hashSize = space.file("hashsize", "100");
      // The sizes belong to the whole machine, so kube-proxy gets plain files in their place, and a
      // directory of its own for the values that it would restore.
      const script = `mount --bind ${max} /proc/sys/net/netfilter/nf_conntrack_max
        mount --bind ${hashSize} /proc/sys/net/netfilter/nf_conntrack_buckets
        mount --bind ${hashSize} /sys/module/nf_conntrack/parameters/hashsize
        mount -t tmpfs tmpfs /run
        exec "$@"`;
      const isolated = ["unshare", "--mount", "sh", "-ec", script, "sh"];
      const flags = [`--kubeconfig=${api.kubeconfig}`, "--hostname-override=n", "--init-only"];
      await node.in(
        "node",
        ...isolated,
        ...commandOf(side, "kube-proxy"),
        ...flags,
        ...line.split(" "),
      );
      const sizes = [max, hashSize].map((file) => Number(readFileSync(file, "utf8")));
      expect(sizes).toEqual([entries, buckets]);
    });

    test("--bind-address-hard-fail decides whether a port in use is fatal, and --healthz-port completes an address", async () => {
      await using space = new Workspace();
      const holder = await node.start(
        "node",
        'Bun.listen({ hostname: "127.0.0.1", port: 7000, socket: { data() {} } })',
      );
      const flags = ["--healthz-bind-address=127.0.0.1", "--healthz-port=7000"];
      expect((await run(proxyOf(side, [...flags, "--bind-address-hard-fail"]))).code).not.toBe(0);
      await start(side, space, ...flags, "--bind-address-hard-fail=false");
      holder.kill();
      await eventually(async () => expect(await isAnswering("127.0.0.1:7000/livez")).toBe(true));
    });
  });

describe.skipIf(lacksNode)("kubun alone, since this kernel may lack IPVS", () => {
  test("the ipvs mode is served with nftables, says so once, and hashes by client with sh", async () => {
    await using space = new Workspace();
    const proxy = await start("kubun", space, "--proxy-mode=ipvs", "--ipvs-scheduler=sh");
    expect(proxy.log().match(/The ipvs mode is served with nftables/g)).toHaveLength(1);
    expect(
      await node.in("node", "nft", "list", "map", "ip", "kube-proxy", "service-ips"),
    ).toContain("client-hash");
  });

  testSyncPeriods("kubun", "ipvs");

  test("rules that upstream's kube-proxy has left cause a warning", async () => {
    await using space = new Workspace();
    await node.in("node", "iptables", "-t", "nat", "-N", "KUBE-SERVICES");
    const proxy = await space.start(proxyOf("kubun", []), () =>
      isAnswering("127.0.0.1:10256/livez"),
    );
    await eventually(() => expect(proxy.log()).toContain("run upstream's 'kube-proxy --cleanup'"));
  });
});
