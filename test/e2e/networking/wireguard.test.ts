// Encryption between nodes. test/machine/wireguard.test.ts runs this file on a kernel that has
// WireGuard.
//
// @slow-variants containerd
import { expect, test } from "bun:test";
import { probeLinkType } from "../../../src/network/host.ts";
import { exhaustive, lacks, type Need } from "../../../src/testing/needs.ts";
import { program, until } from "../support/cluster.ts";
import { flanneld, upstreamFlanneld } from "../support/flannel/flanneld.ts";
import { Net } from "../support/flannel/net.ts";
import { TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";

const hasWireGuard = (await probeLinkType("wireguard")) === undefined;
const wireguard: Need = ["WireGuard in the kernel", hasWireGuard];
const withoutWireGuard: Need = ["a kernel without WireGuard", !hasWireGuard];

const TIMEOUT = 1_800_000;
/** Pods send it to each other. */
const PAYLOAD = "payload-between-pods";

/** The bytes of all packets on a host's eth0 while `traffic` runs. */
async function capture(
  host: { inside(command: readonly string[]): string[] },
  traffic: () => Promise<unknown>,
): Promise<string> {
  const script = "tcpdump -i eth0 -Z root --immediate-mode -U -w - & read -r _; kill $!; wait";
  const tcpdump = Bun.spawn(host.inside(["sh", "-c", script]), {
    stdin: "pipe",
    stdout: "pipe",
    stderr: "pipe",
  });
  const packets = new Response(tcpdump.stdout).bytes();
  try {
    // It reports that it is listening.
    await tcpdump.stderr.getReader().read();
    await traffic();
  } finally {
    await tcpdump.stdin.end();
  }
  return Buffer.from(await packets).toString("latin1");
}

// vxlan shows that the capture finds what is not encrypted.
for (const [type, needs, mtu] of [
  ["wireguard", [wireguard], "1420"],
  ["vxlan", [], "1450"],
] as const)
  test.skipIf(lacks(upstreamFlanneld, "tcpdump", ...needs))(
    `with flanneld as the other node, a capture of ${type} shows ${type === "vxlan" ? "the" : "no"} payload`,
    async () => {
      const psk = Buffer.alloc(32, 7).toString("base64");
      await using net = await Net.open("kubun", {
        Backend: { Type: type, PSK: psk, PersistentKeepaliveInterval: 25 },
      });
      const withKey = (name: string, command: readonly string[]) => ({
        name,
        command: ["env", `WIREGUARD_KEY_FILE=${net.lab.dir}/${name}.key`, ...command],
      });
      const [ours, theirs] = [
        await net.join("a", withKey("ours", [...program, "flannel"])),
        await net.join("b", withKey("flanneld", [flanneld])),
      ];
      expect([ours, theirs].map(({ host }) => host.subnet().FLANNEL_MTU)).toEqual([mtu, mtu]);
      const [a, b] = [await ours.host.pod(), await theirs.host.pod()];
      await a.reaches(b.address!);
      const right = { got: net.lab.page.sum, sent: net.lab.page.sum };
      const packets = await capture(
        { inside: (command) => net.lab.machine.inside(ours.host.inside(command)) },
        async () => {
          expect(await a.exchanges(b.address!)).toEqual(right);
          expect(await b.exchanges(a.address!)).toEqual(right);
        },
      );
      const page = Buffer.from(await Bun.file(net.lab.page.path).bytes()).toString("latin1");
      expect(packets.length).toBeGreaterThan(page.length / 10);
      expect(["HTTP/1.1", page.slice(0, 32)].map((text) => packets.includes(text))).toEqual([
        type === "vxlan",
        type === "vxlan",
      ]);

      const leases = await net.store.leases();
      await ours.flannel.end("SIGKILL");
      await ours.start();
      expect(await net.store.leases()).toEqual(leases);
      await b.reaches(a.address!);
    },
    TIMEOUT,
  );

// The NAT is for IPv4 only.
for (const [name, deviceMtus] of [
  ["flannel", [1420, 1420]],
  ["calico", [1420, 1440]],
] as const)
  test.skipIf(lacks(wireguard, "tcpdump"))(
    `--wireguard encrypts ${name} through NAT, and switching it off removes its devices`,
    async () => {
      await using network = await TestNetwork.create();
      const [one, two] = [
        await network.host("one"),
        await network.host("two", { subnet: 1, behindNat: true }),
      ];
      const admin = new Admin(one);
      const dualStack = "--pod-cidr 10.244.0.0/16,fd44::/48 --service-cidr 10.96.0.0/12,fd96::/112";
      await one.sh(`kubun up --name test --detach --network ${name} --wireguard ${dualStack}`, {
        timeout: TIMEOUT,
      });
      await buildBoxOn(one);
      await two.sh(await admin.joinLine(), { timeout: TIMEOUT });
      const service = {
        apiVersion: "v1",
        kind: "Service",
        metadata: { name: "web" },
        spec: { selector: { app: PAYLOAD }, ports: [{ port: 80, targetPort: 8080 }] },
      };
      await admin.apply(webPod(PAYLOAD, "one"), webPod("b", "two"), service);
      await admin.untilPodsReady();
      const urlsOf = async (pod: string) => {
        const [v4, v6] = (
          await admin.kubectl("get", "pod", pod, "-o", "jsonpath={.status.podIPs[*].ip}")
        ).split(" ");
        return [`http://${v4}:8080`, `http://[${v6}]:8080`];
      };
      const [onOne, onTwo] = [await urlsOf(PAYLOAD), await urlsOf("b")];
      const packets = await capture(one, async () => {
        expect(await admin.fetchFrom("b", ...onOne, "http://web")).toEqual([
          PAYLOAD,
          PAYLOAD,
          PAYLOAD,
        ]);
        expect(await admin.fetchFrom(PAYLOAD, ...onTwo)).toEqual(["b", "b"]);
        const download = `for url in '${onOne.join("' '")}'; do wget -qO- "$url/large"; done | wc -c`;
        expect(await admin.kubectl("exec", "b", "--", "sh", "-c", download)).toBe("2000000");
      });
      expect([packets.length > 100_000, packets.includes(PAYLOAD)]).toEqual([true, false]);

      expect(await admin.kubectl("exec", "b", "--", "cat", "/sys/class/net/eth0/mtu")).toBe("1420");
      const devices = JSON.parse(await two.sh("ip -json link show type wireguard")) as {
        mtu?: number;
      }[];
      expect(devices.flatMap(({ mtu }) => mtu ?? []).sort()).toEqual([...deviceMtus]);
      // With an MTU that is too large, the transfer still works: the kernel fragments the encrypted
      // packets.
      const { kernel } = JSON.parse(
        await one.sh("nstat --json --ignore --noupdate --zeros IpFragCreates Ip6FragCreates"),
      );
      expect(kernel).toEqual({ IpFragCreates: 0, Ip6FragCreates: 0 });

      await one.sh("kubun down --name test; kubun up --name test --detach --wireguard=false", {
        timeout: TIMEOUT,
      });
      await until(
        "the devices to be removed",
        async () => (await one.sh("ip -br link show type wireguard")) === "",
      );
      await two.sh("kubun leave");
      expect(await two.sh("ip -br link show type wireguard; ip rule show priority 99")).toBe("");
      await one.sh("kubun down --name test --purge");
    },
    TIMEOUT,
  );

test.skipIf(lacks(withoutWireGuard))(
  "up refuses --wireguard on the default network, and on a kernel without it",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("one");
    const up = async (...flags: string[]) =>
      (await host.run(["kubun", "up", "--wireguard", ...flags])).stderr;
    expect(await up()).toContain(
      "--wireguard needs a cluster made with --network flannel or --network calico",
    );
    expect(await up("--network=calico")).toContain(
      "--wireguard: this machine's kernel has no WireGuard",
    );
  },
);

test.skipIf(lacks(withoutWireGuard, exhaustive))(
  "Calico rejects traffic between nodes while it cannot encrypt it",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("one");
    const admin = new Admin(host);
    await host.sh("kubun up --name test --detach --network calico --nodes 2");
    await buildBoxOn(host);
    await admin.apply(webPod("a", "one"), webPod("b", "one-2"), webPod("c", "one"));
    await admin.untilPodsReady();
    const urlOf = async (pod: string) =>
      `http://${await admin.kubectl("get", "pod", pod, "-o", "jsonpath={.status.podIP}")}:8080`;
    const [remote, local] = [await urlOf("b"), await urlOf("c")];
    expect(await admin.fetchFrom("a", remote)).toEqual(["b"]);
    const configure = (wireguardEnabled: boolean) =>
      admin.apply({
        apiVersion: "projectcalico.org/v3",
        kind: "FelixConfiguration",
        metadata: { name: "default" },
        spec: { wireguardEnabled },
      });

    await configure(true);
    await until("the remote pod to be unreachable", async () =>
      (
        await host.run(["kubectl", "exec", "a", "--", "timeout", "3", "wget", "-qO-", remote])
      ).stderr.includes("No route to host"),
    );
    expect(await admin.fetchFrom("a", local)).toEqual(["c"]);
    await until("status to say why", async () =>
      (await host.run(["kubun", "status", "--name=test"])).stdout.includes("modprobe wireguard"),
    );

    await configure(false);
    expect(await admin.fetchFrom("a", remote)).toEqual(["b"]);
    expect(await host.sh("ip rule show priority 99")).toBe("");
    await host.sh("kubun down --name test --purge");
  },
  TIMEOUT,
);
