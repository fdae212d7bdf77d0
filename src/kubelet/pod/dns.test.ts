import { describe, expect, test } from "bun:test";
import { kernelHostname } from "../../pod/hostname.ts";
import { makePod } from "../../pod/testing.ts";
import { inheritedDns, parseResolvConf, podDns, withinDnsLimits } from "./dns.ts";
import { hostsFile } from "./hosts-file.ts";

const host = parseResolvConf(
  "# c\nnameserver 192.0.2.53\nsearch corp.example. lan\noptions edns0\n",
);
const settings = { clusterDns: ["10.96.0.10"], clusterDomain: "cluster.local", host };
const clusterSearch = [
  "ns.svc.cluster.local",
  "svc.cluster.local",
  "cluster.local",
  "corp.example",
  "lan",
];

test("a pod gets at most three nameservers, and a search line within the resolvers' limits", () => {
  const fitting = {
    servers: ["192.0.2.1", "192.0.2.2", "192.0.2.3"],
    searches: Array.from({ length: 8 }, () => "a".repeat(253)),
    options: [],
  };
  expect(withinDnsLimits(fitting)).toEqual({ config: fitting, warnings: [] });
  const searches = ["b".repeat(254), ...fitting.searches, "c".repeat(20)];
  expect(
    withinDnsLimits({ ...fitting, servers: [...fitting.servers, "192.0.2.4"], searches }),
  ).toEqual({
    config: fitting,
    warnings: [
      expect.stringMatching(/^Nameserver limits .* 192.0.2.3$/),
      expect.stringMatching(/^Search Line limits/),
    ],
  });
  expect(
    withinDnsLimits({ ...fitting, searches: Array.from({ length: 33 }, (_, i) => `s${i}`) }).config
      .searches,
  ).toHaveLength(32);
});

describe("podDns", () => {
  test("ClusterFirst uses cluster DNS, with its search path and ndots:5", () => {
    expect(podDns(makePod(), settings)).toEqual({
      servers: ["10.96.0.10"],
      searches: clusterSearch,
      options: ["ndots:5"],
    });
  });
  test("ClusterFirst with hostNetwork uses the node's configuration", () => {
    expect(podDns(makePod({ hostNetwork: true }), settings)).toEqual(host);
    expect(
      podDns(makePod({ hostNetwork: true, dnsPolicy: "ClusterFirstWithHostNet" }), settings)
        .servers,
    ).toEqual(["10.96.0.10"]);
  });
  test("Default uses the node's configuration", () =>
    expect(podDns(makePod({ dnsPolicy: "Default" }), settings)).toEqual(host));
  test("None uses only dnsConfig", () => {
    const dnsConfig = {
      nameservers: ["1.2.3.4"],
      searches: ["x.y"],
      options: [{ name: "ndots", value: "2" }, { name: "debug" }],
    };
    expect(podDns(makePod({ dnsPolicy: "None", dnsConfig }), settings)).toEqual({
      servers: ["1.2.3.4"],
      searches: ["x.y"],
      options: ["ndots:2", "debug"],
    });
  });
  test("dnsConfig adds to a policy, and its options win", () => {
    const dnsConfig = {
      nameservers: ["10.96.0.10", "1.2.3.4"],
      options: [{ name: "ndots", value: "1" }],
    };
    expect(podDns(makePod({ dnsConfig }), settings)).toEqual({
      servers: ["10.96.0.10", "1.2.3.4"],
      searches: clusterSearch,
      options: ["ndots:1"],
    });
  });
});

describe("names", () => {
  test("a pod's host name is its own, its hostname field, or its FQDN", () => {
    const spec = { hostname: "h", subdomain: "sub" };
    expect(kernelHostname(makePod(), "cluster.local", "node")).toBe("p");
    expect(kernelHostname(makePod(spec), "cluster.local", "node")).toBe("h");
    expect(
      kernelHostname(makePod({ ...spec, setHostnameAsFQDN: true }), "cluster.local", "node"),
    ).toBe("h.sub.ns.svc.cluster.local");
    expect(kernelHostname(makePod({ hostNetwork: true }), "cluster.local", "node")).toBe("node");
    expect(
      kernelHostname(makePod({}, { name: `${"x".repeat(62)}-y` }), "cluster.local", "node"),
    ).toBe("x".repeat(62));
  });
  test("a hostname that is too long for the kernel is rejected with its length", () => {
    const pod = makePod({ subdomain: "s".repeat(50), setHostnameAsFQDN: true });
    const fqdn = `p.${"s".repeat(50)}.ns.svc.cluster.local`;
    expect(() => kernelHostname(pod, "cluster.local", "n")).toThrow(
      `FQDN ${fqdn} is too long (64 characters is the max, ${fqdn.length} characters requested)`,
    );
  });

  test("the hosts file has the pod's names and the aliases", () => {
    const spec = {
      hostname: "h",
      subdomain: "sub",
      hostAliases: [{ ip: "1.2.3.4", hostnames: ["foo", "bar"] }],
    };
    const lines = hostsFile(makePod(spec), ["10.0.0.2"], "cluster.local", "").split("\n");
    expect(lines).toContain("10.0.0.2\th.sub.ns.svc.cluster.local\th");
    expect(lines).toContain("1.2.3.4\tfoo\tbar");
    expect(lines).toContain("127.0.0.1\tlocalhost");
  });
  test("with hostNetwork, the hosts file is the node's", () => {
    expect(hostsFile(makePod({ hostNetwork: true }), [], "cluster.local", "1.1.1.1 n\n")).toBe(
      "# Kubernetes-managed hosts file (host network).\n1.1.1.1 n\n",
    );
  });
});

test("pods inherit resolvers that they can reach", () => {
  const stub = "nameserver 127.0.0.53\noptions edns0 trust-ad\nsearch home.test\n";
  const real = "nameserver 192.0.2.1\nnameserver 192.0.2.2\nsearch home.test\n";
  const servers = (files: Record<string, string>) => inheritedDns((path) => files[path]).servers;
  const systemd = "/run/systemd/resolve/resolv.conf";
  expect(servers({ "/etc/resolv.conf": stub, [systemd]: real })).toEqual([
    "192.0.2.1",
    "192.0.2.2",
  ]);
  expect(
    servers({
      "/etc/resolv.conf": "nameserver ::1\n",
      "/run/NetworkManager/no-stub-resolv.conf": real,
    }),
  ).toEqual(["192.0.2.1", "192.0.2.2"]);
  // A file with remote DNS servers, or with none, is used unchanged.
  expect(
    servers({
      "/etc/resolv.conf": "nameserver 127.0.0.1\nnameserver 192.0.2.9\n",
      [systemd]: real,
    }),
  ).toEqual(["127.0.0.1", "192.0.2.9"]);
  expect(servers({ "/etc/resolv.conf": "", [systemd]: real })).toEqual([]);
  expect(servers({ "/etc/resolv.conf": stub, [systemd]: stub })).toEqual(["127.0.0.53"]);
  expect(servers({})).toEqual([]);
});

test("resolv.conf's search domain '.' is dropped, and its options lines are merged", () => {
  expect(parseResolvConf("search . lan.\noptions ndots:1 edns0\noptions ndots:2 rotate\n")).toEqual(
    {
      servers: [],
      searches: ["lan"],
      options: ["ndots:2", "edns0", "rotate"],
    },
  );
});

test.each<[text: string, servers: string[], searches: string[]]>([
  ["search a.test b.test\ndomain c.test", [], ["a.test", "b.test"]],
  ["domain c.test", [], []],
  ["search a.test\nsearch .", [], []],
  ["#nameserver 192.0.2.1\n; nameserver 192.0.2.2\n  # search a.test", [], []],
  ["\tnameserver\t192.0.2.1 192.0.2.2 # two\r\nsearch a.test\r\n", ["192.0.2.1"], ["a.test"]],
])(
  "as upstream, the resolv.conf %j has the servers %j and the search domains %j",
  (text, servers, searches) => {
    expect(parseResolvConf(text)).toEqual({ servers, searches, options: [] });
  },
);

test.each([
  ["127.0.0.11", false, false, "192.0.2.1"],
  ["127.0.0.11", true, false, "127.0.0.11"],
  ["127.0.0.11", true, true, "192.0.2.1"],
  ["192.0.2.53", false, true, "192.0.2.53"],
])(
  "dnsPolicy Default with nameserver %s (hostNetwork: %p, node in a namespace: %p) gives %s",
  (server, hostNetwork, hasOwnLoopback, expected) => {
    const relay = { address: "192.0.2.1", hasOwnLoopback };
    const spec = { containers: [], dnsPolicy: "Default" as const, hostNetwork };
    expect(
      podDns(
        { metadata: {}, spec },
        { ...settings, host: parseResolvConf(`nameserver ${server}`), relay },
      ).servers,
    ).toEqual([expected]);
  },
);
