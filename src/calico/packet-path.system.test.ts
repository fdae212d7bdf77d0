// Sends packets along every path through a node, under generated host endpoints, policies of each
// stage, tunnels, and another program's rules. The verdicts must be those of testing/path-model.ts.
// With KUBUN_CALICO, upstream's Felix takes the place of kubun's, which tests the model. It needs
// iptables and ipset. Its nftables mode differs in 3.32.1, because "ct status != dnat" in its output
// chain matches translated packets, and does not match untracked ones.
//
// @long
// @reads src/calico/felix src/calico/overlay
import { expect, test } from "bun:test";
import { lacks } from "../testing/needs.ts";
import { seed as firstSeed } from "../testing/seed.ts";
import { eventually, until } from "../testing/until.ts";
import { generatePathConfiguration } from "./testing/generate-paths.ts";
import { startUpstreamFelix } from "./testing/hosts.ts";
import { calico, ETCD_URL, Lab, startProbe } from "./testing/lab.ts";
import { PathModel, type Place, type Socket } from "./testing/path-model.ts";

const cases = Number(process.env.KUBUN_CASES ?? 40);
const upstream = process.env.KUBUN_CALICO;

/** A network behind host-1, which also has an address of the Service range. */
const BACK_NETWORK = `ip netns add back; ip link add eth1 up type veth peer name eth0 netns back
ip address add 198.51.100.1/24 dev eth1; ip route add 10.96.0.9 via 198.51.100.2
ip -n back address add 198.51.100.2/24 dev eth0; ip -n back address add 10.96.0.9/32 dev eth0
ip -n back link set eth0 up; ip -n back route add default via 198.51.100.1`;

/**
 * Upstream masquerades what the host sends into the tunnel from another address, and kubun does not.
 * That breaks a connection which is tracked in one direction, although the policies allow it.
 */
const KEEP_SOURCE = 'oifname "vxlan.calico" ip saddr 192.0.2.1 snat to 192.0.2.1';

const otherTable = (workload: string, rules: readonly string[]): string => `table ip other
delete table ip other
table ip other {
  chain raw-in { type filter hook prerouting priority raw - 5; }
  chain raw-out { type filter hook output priority raw - 5; }
  chain forwarded { type filter hook forward priority filter; }
  chain translate {
    meta l4proto { tcp, udp } th dport 8080 dnat to ${workload}:80
    meta l4proto { tcp, udp } th dport 8081 dnat to 198.51.100.2:80
  }
  chain nat-in { type nat hook prerouting priority -100; jump translate; }
  chain nat-out { type nat hook output priority -100; jump translate; }
  chain source { type nat hook postrouting priority 95; ${KEEP_SOURCE}; }
}
${rules.map((rule) => `add rule ip other ${rule}\n`).join("")}`;

interface Connection {
  from: Socket;
  to: Socket;
  translated?: Socket;
}

/** @param tunnelAddress that of host-1 */
function connectionsFrom(
  place: Place,
  probes: Record<Place, { address: string }>,
  tunnelAddress: string,
): Connection[] {
  const at = (where: Place, port: number, address = probes[where].address): Socket => ({
    place: where,
    address,
    port,
  });
  const hostAddresses: Partial<Record<Place, string>> = {
    back: "198.51.100.1",
    remote: tunnelAddress,
  };
  const connection = (to: Socket): Connection => ({
    from: at(place, 50_000, place === "host" ? hostAddresses[to.place] : undefined),
    to,
  });
  const all = (Object.keys(probes) as Place[])
    .filter((other) => other !== place)
    .flatMap((other) => [22, 80, 81].map((port) => connection(at(other, port))));
  const front = place === "host" ? "outside" : "host";
  if (place !== "a") all.push({ ...connection(at(front, 8080)), translated: at("a", 80) });
  if (place !== "back")
    all.push(
      { ...connection(at(front, 8081)), translated: at("back", 80) },
      connection(at("back", 80, "10.96.0.9")),
    );
  return all;
}

test.skipIf(lacks("root", "ip", "nft", "curl", "unshare", "etcdctl"))(
  "packets get the verdicts of upstream's Felix on every path through a node",
  async () => {
    await using stack = new AsyncDisposableStack();
    const lab = await Lab.start(stack, "etcdv3");
    const { one, two, outside } = lab;
    await lab.patch("ippool default-ipv4-ippool", { vxlanMode: "Always", natOutgoing: false });
    await one.sh(BACK_NETWORK);
    for (const host of [two, outside]) await host.sh("ip route add default via 192.0.2.1");
    const probes = {
      a: await lab.addWorkload(one, "a"),
      b: await lab.addWorkload(one, "b"),
      remote: await lab.addWorkload(two, "remote"),
      host: await startProbe(one, "192.0.2.1"),
      outside: await startProbe(outside, "192.0.2.3"),
      back: await startProbe(one, "198.51.100.2", "back"),
    };
    await lab.tunnelFromOutside(probes.b);
    await until(
      "the tunnel",
      async () => (await probes.a.reaches([["tcp", probes.remote.address, 80]]))[0],
    );
    const [tunnelAddress] = /10\.65\.\d+\.\d+/.exec(await one.sh("ip address show vxlan.calico"))!;
    const tables = new Set<string>();
    async function differences(model: PathModel): Promise<string[]> {
      const results = await Promise.all(
        Object.entries(probes).map(async ([place, probe]) => {
          const connections = connectionsFrom(place as Place, probes, tunnelAddress);
          const found = await probe.reaches(
            connections.map(({ to }) => ["tcp", to.address, to.port]),
          );
          return connections.map(({ from, to, translated }, i) => ({
            text: `${place} -> ${to.place} ${to.address}:${to.port} is ${found[i] ? "open" : "closed"}`,
            found: found[i],
            expected: model.connects(from, to, translated),
          }));
        }),
      );
      tables.add(
        results
          .flat()
          .map(({ expected }) => expected)
          .join(),
      );
      return results
        .flat()
        .flatMap(({ text, found, expected }) => (found === expected ? [] : text));
    }
    if (upstream) {
      await lab.killNode(one);
      await one.sh("nft flush ruleset");
    }

    for (let seed = firstSeed; seed < firstSeed + cases; seed++) {
      const configuration = generatePathConfiguration(seed);
      const { objects, felix, bgp, otherRules } = configuration;
      // This policy decides nothing, and its address shows when Felix has applied the others.
      const markerIp = `203.0.113.${100 + (seed % 100)}`;
      const marker = calico("GlobalNetworkPolicy", "marker", {
        tier: "kube-admin",
        selector: "app == 'b'",
        ingress: [{ action: "Deny", source: { nets: [`${markerIp}/32`] } }],
      });
      await one.sh("nft -f -", otherTable(probes.a.address, otherRules));
      await lab.apply(
        calico("FelixConfiguration", "default", felix),
        calico("BGPConfiguration", "default", bgp),
        calico("Tier", "missing", {}),
        ...objects,
        marker,
      );
      await outside.sh(
        `etcdctl --endpoints ${ETCD_URL} del /calico/resources/v3/projectcalico.org/tiers/missing`,
      );
      const pid = upstream && (await startUpstreamFelix(one, upstream, "Disabled"));
      const details = (): string =>
        `seed ${seed}: ${JSON.stringify(configuration)}\n${one.log.slice(-2000)}`;
      await until(
        "the policies",
        async () => (await one.run("nft list ruleset")).stdout.includes(markerIp),
        { details },
      );
      await eventually(
        async () => expect(await differences(new PathModel(configuration))).toEqual([]),
        { details },
      );
      if (pid) await one.kill(pid);
      await lab.calicoctl("delete -f -", objects.toReversed());
    }
    expect(tables.size).toBeGreaterThan(cases / 2);
  },
  850_000,
);
