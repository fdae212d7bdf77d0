// What a neighbor with a route through the machine reaches, and what a pod reaches of a machine
// whose firewall drops by default.
//
// @long
// @reads src/network/guard src/network/model src/network/firewall
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";

const TIMEOUT = 400_000;

const WITHOUT_NFTABLES = [process.execPath, `${import.meta.dir}/../support/without-nftables.ts`];

const dropByDefault = (iptables: string): string => `for chain in INPUT FORWARD; do
  ${iptables} -P $chain DROP; ${iptables} -A $chain -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
done; ${iptables} -A INPUT -i lo -j ACCEPT`;

const START_WEB = `mkdir box; cp "$(command -v busybox)" box; kubun image build box -t box:1
kubectl run web --image=box:1 --port=80 --overrides='{"spec":{"nodeName":"'$0'"}}' -- /busybox httpd -f -h /etc
kubectl create service loadbalancer web --tcp=80; kubectl set selector service web run=web
kubectl patch service web -p '{"spec":{"ipFamilyPolicy":"PreferDualStack"}}'
kubectl create ingress web --rule='web.localhost/*=web:80'
kubectl wait --for=condition=Ready pod/web --timeout=120s`;

const startWeb = (host: TestHost, node: string): Promise<string> =>
  host.ok(["sh", "-ec", START_WEB, node], { timeout: 180_000 });

const field = (host: TestHost, object: string, path: string): Promise<string> =>
  eventually(async () => {
    const text = await host.sh(`kubectl get ${object} -o jsonpath='{${path}}'`);
    expect(text).not.toBe("");
    return text;
  });

/** Addresses as "IP PORT", by what they are. */
type Targets = Record<string, string>;

/** Returns the names of the targets that accept a connection. */
async function reached(host: TestHost, targets: Targets, busybox = "busybox"): Promise<string[]> {
  const attempts = Object.entries(targets).map(
    ([name, target]) =>
      `${busybox} nc -w 2 ${target} </dev/null >/dev/null 2>&1 && echo "${name}" &`,
  );
  return (await host.sh(`${attempts.join("\n")}\nwait`)).split("\n").filter(Boolean).sort();
}

async function targetsOf(host: TestHost): Promise<{ internal: Targets; published: Targets }> {
  const lbIp = ".status.loadBalancer.ingress[0].ip";
  const podIps = (await field(host, "pod/web", ".status.podIPs[*].ip")).split(" ");
  const clusterIps = (await field(host, "service/web", ".spec.clusterIPs[*]")).split(" ");
  const ingressIp = await field(host, "ingress/web", lbIp);
  const nodeIp = await field(host, "pod/web", ".status.hostIP");
  return {
    internal: {
      ...Object.fromEntries(podIps.map((ip, i) => [`pod ${i}`, `${ip} 80`])),
      ...Object.fromEntries(clusterIps.map((ip, i) => [`cluster IP ${i}`, `${ip} 80`])),
      dns: "10.96.0.10 53",
      ingress: `${ingressIp} 80`,
      "kube-proxy's metrics": `${nodeIp} 10249`,
      "DNS metrics": "10.244.0.1 9153",
      "gateway's metrics": "10.244.0.1 10290",
    },
    published: {
      "load balancer": `${await field(host, "service/web", lbIp)} 80`,
      "node port": `${host.address} ${await field(host, "service/web", ".spec.ports[0].nodePort")}`,
    },
  };
}

const expectReached = (from: TestHost, targets: Targets, open: Targets, busybox?: string) =>
  eventually(async () =>
    expect(await reached(from, targets, busybox)).toEqual(Object.keys(open).sort()),
  );

const routeThrough = (neighbor: TestHost, host: TestHost): Promise<string> =>
  neighbor.sh(`for cidr in 10.0.0.0/8 100.64.0.0/10; do ip route replace $cidr via ${host.address}; done
    ip route replace fd00::/16 via ${host.addressV6}`);

const DUAL_STACK =
  "--pod-cidr 10.244.0.0/16,fd00:10:244::/56 --service-cidr 10.96.0.0/16,fd00:10:96::/112";

const DENY_ALL = JSON.stringify({
  apiVersion: "networking.k8s.io/v1",
  kind: "NetworkPolicy",
  metadata: { name: "deny" },
  spec: { podSelector: {} },
});

/** A namespace on a bridge, as Docker makes it. */
const ADD_CONTAINER = `ip link add docker0 up type bridge; ip addr add 172.17.0.1/16 dev docker0
ip netns add box; ip link add veth0 master docker0 up type veth peer name eth0 netns box
ip -n box addr add 172.17.0.2/16 dev eth0; ip -n box link set eth0 up; ip -n box route add default via 172.17.0.1`;

describe.skipIf(lacks(...containers, "kubectl", "iptables"))("a cluster", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network[Symbol.asyncDispose]());

  test(
    "behind a firewall gives a neighbor only what is published, and pods only its own ports",
    async () => {
      await using host = await network.host("one");
      await using neighbor = await network.host("next-to-one");
      await host.sh(`${dropByDefault("iptables")}; kubun up --name dev --detach ${DUAL_STACK}`);
      await startWeb(host, "one");
      const { internal, published } = await targetsOf(host);
      const all = { ...internal, ...published };
      await routeThrough(neighbor, host);
      await expectReached(host, all, all);
      await expectReached(neighbor, all, published);

      await host.sh("busybox httpd -p 7000");
      const ownPorts = { api: "10.96.0.1 443", kubelet: "10.244.0.1 10250", dns: internal.dns! };
      const others = { bridge: "10.244.0.1 7000", lan: `${host.address} 7000` };
      const inPod = "kubectl exec web -- /busybox";
      await expectReached(host, { ...ownPorts, ...others }, ownPorts, inPod);
      const reach = (port: number) =>
        host.run(["kubun", "reach", "web", `${host.address}:${port}`]);
      await eventually(async () =>
        expect(await reach(7000)).toMatchObject({
          code: 3,
          stdout: expect.stringContaining("(ip filter INPUT) drops port 7000/tcp"),
        }),
      );
      expect(await host.run(["kubun", "reach", "web", "10.244.0.1:6443"])).toMatchObject({
        code: 0,
      });
      await host.sh(`kubectl create service externalname db --external-name ${host.address}
        kubectl create ingress db --rule='db.localhost/*=db:7000'`);
      await eventually(async () => {
        await host.run(["curl", "-sm", "20", "http://db.localhost"]);
        expect(await host.sh("kubectl events --for ingress/db")).toContain("drops port 7000/tcp");
      });
      await host.sh("iptables -A INPUT -p tcp --dport 7000 -j ACCEPT");
      await expectReached(host, others, others, inPod);

      await host.sh(ADD_CONTAINER);
      const web = { pod: internal["pod 0"]!, service: internal["cluster IP 0"]! };
      await expectReached(host, web, web, "ip netns exec box busybox");

      await host.sh("nft flush ruleset");
      await expectReached(host, all, all);
      await expectReached(neighbor, all, published);
      await host.sh(
        `kubun up --name dev --detach --allow-from ${neighbor.address},${neighbor.addressV6}`,
      );
      await expectReached(neighbor, all, all);
      await host.sh("kubun up --name dev --detach --allow-from ''");
      await expectReached(neighbor, all, published);

      await host.sh(
        "kill -KILL $(grep -lsz -- --data-dir /proc/[0-9]*/cmdline | cut -d/ -f3 | grep -vx $$) || true",
      );
      await expectReached(neighbor, all, published);
      await host.sh("kubun down --name dev --grace-period 0");
      expect(await host.sh("nft list tables")).not.toContain("kubun-guard");
    },
    TIMEOUT,
  );

  test(
    "behind a firewall serves Ingresses on the node's address, and yields to the owner's later rules",
    async () => {
      await using host = await network.host("wall");
      await using neighbor = await network.host("by-wall");
      const up = "kubun up --name dev --detach --load-balancer-address";
      await host.sh(`${dropByDefault("iptables")}; ${up} ${host.address}`);
      await startWeb(host, "wall");
      // It would take port 80 of the address.
      await host.sh(`kubectl patch service web -p '{"spec":{"type":"NodePort"}}'`);
      const slice = "endpointslices -n kube-system -l kubernetes.io/service-name=kubun-ingress";
      const ingress = { ingress: `${host.address} 80` };
      const open = {
        ...ingress,
        "node port": `${host.address} ${await field(host, "service/web", ".spec.ports[0].nodePort")}`,
      };
      const all = {
        ...open,
        endpoint: `10.244.0.1 ${await field(host, slice, ".items[0].ports[0].port")}`,
        kubelet: "10.244.0.1 10250",
        other: `${host.address} 7000`,
      };
      await host.sh("busybox httpd -p 7000");
      await routeThrough(neighbor, host);
      await expectReached(host, all, all);
      await expectReached(neighbor, all, open);
      const get = `busybox wget -qO- --header 'Host: web.localhost' http://${host.address}/hosts`;
      await eventually(async () => expect(await neighbor.sh(get)).toContain("localhost"));

      const deny = `-s ${neighbor.address} -m conntrack --ctstate DNAT --ctdir ORIGINAL -j DROP`;
      await host.sh(`iptables -A FORWARD ${deny}`);
      await expectReached(neighbor, all, ingress);
      await host.sh(`iptables -A INPUT ${deny}`);
      await expectReached(neighbor, all, {});

      await host.sh(`${up} ''`);

      await host.sh(`iptables -D FORWARD ${deny}; iptables -D INPUT ${deny}`);
      const ip = await field(host, "ingress", ".items[0].status.loadBalancer.ingress[0].ip");
      const address = { address: `${ip} 80` };
      const targets = { ...address, ...ingress, endpoint: all.endpoint };
      await expectReached(neighbor, targets, {});
      await host.sh("kubun up --name dev --detach --ingress-address 0.0.0.0");
      await expectReached(host, ingress, ingress);
      await expectReached(neighbor, targets, address);
      await host.sh("iptables -A INPUT -p tcp --dport 80 -j ACCEPT");
      await expectReached(neighbor, targets, { ...address, ...ingress });
      await host.sh("kubun down --name dev --grace-period 0");
    },
    TIMEOUT,
  );

  test.each([
    ["flannel", "--network flannel --nodes 2", "flannel-2"],
    ["calico", `--network calico --nodes 2 ${DUAL_STACK}`, "calico-2"],
    ["userspace", "--proxy-arg proxy-mode=userspace", "userspace"],
    ["legacy", "", "legacy"],
  ])(
    "with %s is closed too",
    async (name, flags, node) => {
      await using host = await network.host(name);
      await using neighbor = await network.host(`by-${name}`);
      if (name === "legacy") host.install([...WITHOUT_NFTABLES, ...program]);
      await host.sh(dropByDefault(name === "legacy" ? "iptables-legacy" : "iptables"));
      await host.sh(`kubun up --name dev --detach ${flags}`);
      await startWeb(host, node);
      const { internal, published } = await targetsOf(host);
      const all = { ...internal, ...published };
      await routeThrough(neighbor, host);
      await expectReached(host, all, all);
      await expectReached(neighbor, all, published);
      await host.sh("busybox httpd -p 7000");
      const own = { api: "10.96.0.1 443", dns: internal.dns!, ingress: internal.ingress! };
      const others = { bridge: "10.244.0.1 7000", lan: `${host.address} 7000` };
      await expectReached(host, { ...own, ...others }, own, "kubectl exec web -- /busybox");
      if (!flags.includes("--nodes"))
        expect(await host.sh("! kubectl create -f - 2>&1", { stdin: DENY_ALL })).toContain(
          "--allow-unenforced-policies",
        );
      await host.sh("kubun status --name dev; kubun down --name dev --grace-period 0");
      expect(await host.sh("nft list tables; iptables-legacy-save")).not.toMatch(/kubun-guard/i);
    },
    TIMEOUT,
  );

  test.each([
    ["bridge", ""],
    ["host-gw", "--network flannel --flannel-backend host-gw"],
  ])(
    "of two machines with %s is closed on both, and open between them",
    async (name, flags) => {
      await using one = await network.host(`${name}-1`);
      await using two = await network.host(`${name}-2`);
      await using neighbor = await network.host(`by-${name}`);
      await one.sh(`kubun up --name dev --detach ${flags}`);
      await two.sh(`${(await one.sh("kubun token create")).trim()} --detach`);
      await startWeb(one, two.name);
      const { internal, published } = await targetsOf(one);
      const all = { ...internal, ...published };
      await expectReached(one, all, all);
      await expectReached(two, internal, internal);
      for (const host of [one, two]) {
        await routeThrough(neighbor, host);
        await expectReached(neighbor, all, published);
      }
      await one.sh(`kubun up --name dev --detach --allow-from ${neighbor.address}`);
      // The neighbor's route leads to the worker, which follows the setting by itself.
      const onWorker = { pod: internal["pod 0"]!, metrics: internal["kube-proxy's metrics"]! };
      await expectReached(neighbor, onWorker, onWorker);
      await one.sh("kubun up --name dev --detach --allow-from ''");
      await expectReached(neighbor, all, published);
      await eventually(() => two.sh("kubun leave"));
      await routeThrough(two, one);
      await expectReached(two, { dns: internal.dns! }, {});
    },
    TIMEOUT,
  );

  test(
    "on a kernel without any firewall starts only when told to",
    async () => {
      await using host = await network.host("bare");
      host.install([...WITHOUT_NFTABLES, ...program]);
      await host.sh("ln -s /bin/false ../bin/iptables-legacy");
      const run = "kubun run --nodes 1";
      expect(await host.sh(`! ${run} -- true 2>&1`)).toMatch(
        /neither nftables nor.*--allow-unenforced-policies/,
      );
      await host.sh(`${run} --allow-unenforced-policies -- true`);
    },
    TIMEOUT,
  );

  test(
    "with Calico opens what BGP exports, and nothing for a disabled IPPool",
    async () => {
      await using host = await network.host("bgp");
      await using neighbor = await network.host("by-bgp");
      await host.sh("kubun up --name dev --detach --network calico");
      await startWeb(host, "bgp");
      const { internal } = await targetsOf(host);
      await routeThrough(neighbor, host);
      const apply = (kind: string, spec: object): Promise<string> =>
        host.sh("kubectl apply -f -", {
          stdin: JSON.stringify({
            apiVersion: "projectcalico.org/v3",
            kind,
            metadata: { name: "office" },
            spec,
          }),
        });
      const peer = { peerIP: "198.19.0.1", asNumber: 65_001 };
      await apply("IPPool", { cidr: "198.19.0.0/24", disabled: true });
      await apply("BGPPeer", peer);
      await expectReached(neighbor, internal, { "pod 0": "" });
      expect(
        await host.sh(
          "nft list set ip $(nft list tables | grep -o 'kubun-proxy.*' | head -n 1) pod-networks",
        ),
      ).not.toContain("198.19.0.0");
      await apply("BGPFilter", {
        exportV4: [{ action: "Reject", cidr: "10.244.0.0/16", matchOperator: "In" }],
      });
      await apply("BGPPeer", { ...peer, filters: ["office"] });
      await expectReached(neighbor, internal, {});
    },
    TIMEOUT,
  );
});
