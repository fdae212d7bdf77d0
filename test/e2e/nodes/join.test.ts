// Hosts that share nothing but a network form a cluster by the printed lines alone.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type HostOptions, type TestHost, TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";

const DUAL_STACK =
  "--pod-cidr 10.244.0.0/16,fd00:10:244::/56 --service-cidr 10.96.0.0/16,fd00:10:96::/112";

/** Drops what no rule accepts, as ufw does. Only the API's port is the user's to open. */
const FIREWALL = `nft -f - <<EOF
table inet guard {
  chain input { type filter hook input priority 0; policy drop; ct state established,related accept; iif lo accept; meta l4proto ipv6-icmp accept; tcp dport 6443 accept; }
  chain forward { type filter hook forward priority 0; policy drop; }
}
EOF`;

interface Shape {
  flags: string;
  /** Of the third host; the others share a subnet. */
  third: HostOptions;
  /** Run on the first host before any other joins. */
  setup?: string;
}

const shapes: Record<string, Shape> = {
  "the default network, across a router": { flags: "", third: { subnet: 1 } },
  "the default network with dual stack and a node in a namespace": {
    flags: `${DUAL_STACK} --nodes 2`,
    third: { subnet: 1 },
  },
  "Flannel's vxlan with dual stack, across a router": {
    flags: `--network flannel ${DUAL_STACK}`,
    third: { subnet: 1 },
  },
  "Flannel's udp, across a router": {
    flags: "--network flannel --flannel-backend udp",
    third: { subnet: 1 },
  },
  "Flannel's host-gw": { flags: "--network flannel --flannel-backend host-gw", third: {} },
  "Calico with dual stack": { flags: `--network calico ${DUAL_STACK}`, third: {} },
  "Calico with VXLAN, across a router": {
    flags: "--network calico",
    third: { subnet: 1 },
    setup: `kubectl patch ippool default-ipv4-ippool --type merge -p '{"spec":{"vxlanMode":"Always"}}'`,
  },
};

for (const [i, [title, shape]] of Object.entries(shapes).entries())
  describe.skipIf(i > 0 && lacks(exhaustive))(
    `${i === 0 ? "three" : "in test:all, three"} hosts on ${title}`,
    () => hostTests(shape),
  );

function hostTests({ flags, third, setup }: Shape): void {
  const names = ["one", "two", "three"];
  const families = flags.includes(DUAL_STACK) ? ["IPv4", "IPv6"] : ["IPv4"];
  let network: TestNetwork;
  let one: TestHost;
  let two: TestHost;
  let three: TestHost;
  let admin: Admin;
  let firstContainer: string;
  let printed: string[];

  const containers = (pod: string) =>
    admin.kubectl(
      "get",
      "pod",
      pod,
      "-o",
      "jsonpath={.status.podIP} {.status.containerStatuses[*]['containerID','restartCount']}",
    );
  const service = (name: string) => ({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: `to-${name}` },
    spec: {
      type: "NodePort",
      ipFamilyPolicy: "PreferDualStack",
      selector: { app: name },
      ports: [{ port: 80, targetPort: 8080, nodePort: 30_000 + names.indexOf(name) }],
    },
  });

  beforeAll(async () => {
    network = await TestNetwork.create();
    [one, two, three] = await Promise.all([
      network.host("one"),
      network.host("two"),
      network.host("three", third),
    ]);
    await Promise.all([one, two].map((host) => host.sh(FIREWALL)));
    admin = new Admin(one);
    await one.sh(`kubun up --name test --detach ${flags}\n${setup ?? ""}`);
    await buildBoxOn(one);
    await admin.apply(webPod("one", "one"));
    await admin.untilPodsReady();
    firstContainer = await containers("one");
    const line = await admin.joinLine();
    printed = await Promise.all([two, three].map((host) => host.sh(line)));
    await Promise.all([two, three].map(buildBoxOn));
    const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } };
    await admin.apply(
      { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "data" }, spec: claim },
      webPod("two", "two", {
        volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }],
      }),
      webPod("three", "three"),
      ...names.map(service),
    );
    await admin.untilPodsReady();
  });

  afterAll(() => network?.[Symbol.asyncDispose]());

  test("the joins report no problem, and the pod of before is undisturbed", async () => {
    for (const output of printed) expect(output).not.toContain("✗");
    expect(await containers("one")).toBe(firstContainer);
    for (const host of [one, two])
      await until(`${host.name} to be ready`, () => host.sh("kubun status"));
  });

  test("every pod reaches every pod by its addresses and by its Service's name", async () => {
    const addresses = await admin.kubectl(
      "get",
      "pods",
      ...names,
      "-o",
      "jsonpath={.items[*].status.podIPs[*].ip}",
    );
    const urls = [
      ...addresses.split(" ").map((ip) => `http://${ip.includes(":") ? `[${ip}]` : ip}:8080`),
      ...names.map((name) => `http://to-${name}`),
    ];
    const expected = [...names.flatMap((name) => families.map(() => name)), ...names];
    for (const pod of names) expect(await admin.fetchFrom(pod, ...urls)).toEqual(expected);
  });

  test("large responses pass in both directions", async () => {
    for (const [pod, other] of [
      ["one", "three"],
      ["three", "one"],
    ] as const)
      expect(
        await admin.kubectl(
          "exec",
          pod,
          "--",
          "sh",
          "-c",
          `timeout 10 wget -qO- http://to-${other}/large | wc -c`,
        ),
      ).toBe("1000000");
  });

  test("hosts reach the API's Service, and NodePorts lead to pods on other hosts", async () => {
    for (const host of [two, three])
      expect(await host.sh("curl -sSk --max-time 10 https://10.96.0.1/readyz")).toBe("ok");
    const urls = [`${one.address}:30001`, `${two.address}:30002`, `${three.address}:30000`];
    expect(await network.sh(`curl -sS --max-time 10 ${urls.join(" ")}`)).toBe("two\nthree\none\n");
  });

  test("the firewall lets in nothing else of the other machines", async () => {
    expect((await three.run(["curl", "-sS", "--max-time", "1", `${two.address}:7000`])).code).toBe(
      28,
    );
  });

  test("a NetworkPolicy distinguishes pods of other hosts", async () => {
    const spec = {
      podSelector: { matchLabels: { app: "two" } },
      ingress: [{ from: [{ podSelector: { matchLabels: { app: "three" } } }] }],
    };
    await admin.apply({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "from-three" },
      spec,
    });
    await until(
      "the policy",
      async () =>
        (
          await one.run([
            "kubectl",
            "exec",
            "one",
            "--",
            "sh",
            "-c",
            "timeout 1 wget -qO- http://to-two",
          ])
        ).code === 143,
    );
    expect(await admin.fetchFrom("three", "http://to-two")).toEqual(["two"]);
    await admin.kubectl("delete", "networkpolicy", "from-three");
  });

  test("a volume is on its pod's host, and `leave` does not delete it unasked", async () => {
    await admin.kubectl("exec", "two", "--", "sh", "-c", "echo kept >/data/word");
    expect(await two.sh("cat /var/lib/kubun/join/node/volumes/*/word")).toBe("kept\n");
    expect(await two.run(["kubun", "leave"])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("add --purge"),
    });
  });

  test("a worker restarts without a token while the API is down, and its pods keep running", async () => {
    const before = await containers("two");
    const stop = (file: string) =>
      `pid=$(sed -n 's/.*"pid": \\([0-9]*\\).*/\\1/p' ${file}); kill $pid; while kill -0 $pid 2>/dev/null; do sleep 0.1; done`;
    await Promise.all([
      one.sh(stop("/var/lib/kubun/clusters/test/cluster.json")),
      two.sh(stop("/var/lib/kubun/join/cluster.json")),
    ]);
    expect(await two.sh("kubun join --detach")).toContain("the node connects when it is back");
    await one.sh("kubun up --name test --detach");
    await until("the worker to be ready", () => two.sh("kubun status"));
    expect([await containers("one"), await containers("two")]).toEqual([firstContainer, before]);
    expect(await admin.fetchFrom("two", "http://to-one", "http://to-three")).toEqual([
      "one",
      "three",
    ]);
  });

  test("a host that leaves is gone from the cluster and its firewalls, and keeps nothing", async () => {
    await three.sh("kubun leave");
    expect(await admin.kubectl("get", "nodes,pods", "-o", "name")).not.toContain("three");
    expect(
      await three.sh("ls /var/lib /run; nft list ruleset; ls /sys/class/net; ip route"),
    ).not.toMatch(/kubun|k[bfx]-|cv-|10\.244/);
    await until(
      "the rules to go",
      async () => !(await two.sh("nft list ruleset")).includes(three.address),
    );
  });
}
