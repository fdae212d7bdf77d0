// Clusters on machines as people have them: each test boots one of its own.
//
// @long
// @reads src/cluster/machine/ src/cluster/doctor/ src/cluster/take-down.ts src/network/

import { describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { executable } from "../../../src/testing/executable.ts";
import { eventually } from "../../../src/testing/until.ts";
import { run, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";
import { OwnMachine } from "../support/own-machine.ts";

describe("machines", () => {
  test("a test's changes to its own machine stay there, and end with it", async () => {
    const here = await run(["ip", "-4", "addr"]);
    const sleep = `sleep 1000.${process.pid}`;
    const sleeping = async () => (await run(["pgrep", "-f", `^${sleep}$`])).stdout !== "";
    {
      await using machine = await OwnMachine.boot();
      await machine.ok(["ip", "addr", "add", "203.0.113.9/24", "dev", "eth0"]);
      expect(await machine.ok(["ip", "-4", "addr"])).toContain("203.0.113.9/24");
      await machine.ok(["sh", "-c", `${sleep} >/dev/null 2>&1 & touch /run/mark`]);
      expect(existsSync("/run/mark")).toBe(false);
      expect(await machine.ok(["ls", "/sys/class/net"])).toBe("eth0\nfar0\nlo\n");
      await eventually(async () => expect(await sleeping()).toBe(true));
    }
    await until("its processes to end", async () => !(await sleeping()));
    expect(await run(["ip", "-4", "addr"])).toEqual(here);
  });

  /** Connects a web server's network as a VPN does. */
  async function connect(
    machine: OwnMachine,
    { server, own, link }: { server: string; own: string; link: string },
  ): Promise<void> {
    await machine.ok(["ip", "netns", "add", link]);
    await machine.ok([
      "ip",
      "link",
      "add",
      link,
      "type",
      "veth",
      "peer",
      "name",
      "eth0",
      "netns",
      link,
    ]);
    const inside = ["ip", "netns", "exec", link];
    await machine.ok([...inside, "ip", "addr", "add", `${server}/24`, "dev", "eth0"]);
    await machine.ok([...inside, "ip", "link", "set", "eth0", "up"]);
    await machine.ok([...inside, "ip", "route", "add", "default", "via", own]);
    await machine.ok(["ip", "addr", "add", `${own}/24`, "dev", link]);
    await machine.ok(["ip", "link", "set", link, "up"]);
    const serve = `Bun.serve({ port: 80, hostname: "0.0.0.0", fetch: () => new Response("company") }); console.log("up")`;
    await machine.serve([...inside, process.execPath, "-e", serve]);
  }
  const page = (machine: OwnMachine, host: string) =>
    machine.run(["curl", "-sS", "--max-time", "20", `http://${host}/`]);

  test("a company's network and a VPN that comes later stay within reach, of pods too", async () => {
    await using machine = await OwnMachine.boot();
    await connect(machine, { server: "10.100.1.9", own: "10.100.1.5", link: "vpn0" });
    const asked = await machine.run([
      executable,
      "up",
      "--data-dir=/run/x",
      "--service-cidr=10.96.0.0/12",
    ]);
    expect(asked.code).toBe(2);
    expect(asked.stderr).toContain(
      "--service-cidr 10.96.0.0/12 holds 10.100.1.0/24, a network that vpn0 of this machine leads to",
    );

    await using cluster = await TestCluster.up([], { machine });
    expect((await page(machine, "10.100.1.9")).stdout).toBe("company");
    const { serviceCidr } = cluster.state;
    expect(serviceCidr).toBe("172.16.0.0/20");
    await buildBox(cluster);
    await cluster.kubectl(["run", "a", `--image=${BOX}`, "--", "sleep", "1000"]);
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/a", "--timeout=100s"]);

    // Nothing but the default route leads there yet.
    expect((await page(machine, "172.16.9.9")).code).toBe(7);
    await connect(machine, { server: "172.16.9.9", own: "172.16.9.5", link: "vpn1" });
    await until(
      "the later network",
      async () => (await page(machine, "172.16.9.9")).stdout === "company",
    );
    expect(await cluster.kubectl(["exec", "a", "--", "wget", "-qO-", "http://172.16.9.9/"])).toBe(
      "company",
    );
    await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
    await cluster.start();
    expect(cluster.state.serviceCidr).toBe(serviceCidr);
    expect((await page(machine, "172.16.9.9")).stdout).toBe("company");
  });

  test("a second and a third cluster need no flags, and each has its names", async () => {
    await using machine = await OwnMachine.boot();
    // Both at once, so that neither sees what the other will have.
    const [one, other] = await Promise.all([
      TestCluster.up([], { machine }),
      TestCluster.up([], { machine }),
    ]);
    await using first = one;
    await using second = other;
    await using third = await TestCluster.up(["--control-plane-only"], { machine });
    const clusters = [first, second];
    expect([...clusters, third].map((c) => new URL(c.state.server).port).sort()).toEqual([
      "6443",
      "6444",
      "6445",
    ]);
    for (const [i, cluster] of clusters.entries()) {
      await buildBox(cluster);
      await cluster.kubectl(["create", "service", "clusterip", `only${i}`, "--tcp=80"]);
      await cluster.kubectl(["run", "a", `--image=${BOX}`, "--", "sleep", "1000"]);
      await cluster.kubectl(["wait", "--for=condition=Ready", "pod/a", "--timeout=100s"]);
    }
    const look = (cluster: TestCluster, name: string) =>
      cluster.tryKubectl(["exec", "a", "--", "nslookup", `${name}.default.svc.cluster.local`]);
    for (const [i, cluster] of clusters.entries()) {
      expect((await look(cluster, `only${i}`)).code).toBe(0);
      expect((await look(cluster, `only${1 - i}`)).code).not.toBe(0);
    }
  });

  test("a firewall that drops forwarded traffic lets the cluster's through, also after a reload", async () => {
    await using machine = await OwnMachine.boot();
    const rules = () =>
      machine.ok(["sh", "-c", "nft list tables; iptables-nft -S; iptables-legacy -S"]);
    const closed =
      "-P FORWARD DROP; P -P INPUT DROP; P -A INPUT -i lo -j ACCEPT; P -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; P -A FORWARD -j REJECT";
    const close = (program: string) =>
      machine.ok(["sh", "-c", `P ${closed}`.replaceAll("P -", `${program} -`)]);
    await close("iptables-nft");
    const before = await rules();
    await using cluster = await TestCluster.up([], { machine });
    await buildBox(cluster);
    const image = `--image=${BOX}`;
    await cluster.kubectl([
      "run",
      "web",
      image,
      "--port=80",
      "--expose",
      "--",
      "nc",
      "-ll",
      "-p",
      "80",
      "-e",
      "echo",
      "served",
    ]);
    await cluster.kubectl(["run", "client", image, "--", "sleep", "1000"]);
    await cluster.kubectl([
      "wait",
      "--for=condition=Ready",
      "pod/web",
      "pod/client",
      "--timeout=100s",
    ]);
    const address = await cluster.kubectl([
      "get",
      "service",
      "web",
      "-o",
      "jsonpath={.spec.clusterIP}",
    ]);
    const ask = () => cluster.tryKubectl(["exec", "client", "--", "nc", "-w", "2", address, "80"]);
    const served = () => until("the service", async () => (await ask()).stdout === "served\n");
    await served();
    // The name server is a process of the machine.
    await cluster.kubectl(["exec", "client", "--", "nslookup", "web.default.svc.cluster.local"]);

    // As a firewall's own program loads its rules.
    await machine.ok(["sh", "-c", "iptables-nft-save | grep -v kubun | iptables-nft-restore"]);
    await served();
    await close("iptables-legacy");
    const forward =
      "chain forward { type filter hook forward priority 10; policy accept; jump last; }";
    await machine.ok(["nft", `table inet fw { chain last { reject; }; ${forward}; }`]);
    await served();

    await machine.ok([
      "sh",
      "-c",
      "nft delete table inet fw; iptables-legacy -F; iptables-legacy -P FORWARD ACCEPT; iptables-legacy -P INPUT ACCEPT",
    ]);
    await machine.ok(["kill", "-9", String(cluster.state.pid)]);
    expect((await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`])).code).toBe(0);
    expect(await rules()).toBe(before);
  });

  test("several control planes reach each other through such a firewall, and leave it as it was", async () => {
    await using machine = await OwnMachine.boot();
    const closed = `iptables -P FORWARD DROP; iptables -P INPUT DROP; iptables -A INPUT -i lo -j ACCEPT
      iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables`;
    await machine.ok(["sh", "-c", closed]);
    const left = () =>
      machine.ok(["sh", "-c", "iptables -S; ip -o link | cut -d: -f2; ls -d /run/kubun || true"]);
    const before = await left();
    await using cluster = await TestCluster.up(["--control-planes=3", "--control-plane-only"], {
      machine,
    });
    expect(await cluster.kubectl(["get", "namespaces"])).toContain("kube-system");
    expect((await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`])).code).toBe(0);
    expect(await left()).toBe(before);
  });

  test("a firewall that only its own program may change is reported, with a remedy", async () => {
    await using machine = await OwnMachine.boot();
    // The remedy is for a machine on which kubun cannot ask firewalld.
    await machine.ok([
      "sh",
      "-c",
      'program=$(command -v firewall-cmd) || exit 0; mount --bind /dev/null "$program"',
    ]);
    // The table is there for as long as the program that made it, which reads what it does from a
    // file.
    const tell = (command: string) =>
      machine.ok(["sh", "-c", 'echo "$1" >> /run/commands', "sh", command]);
    await tell("add table inet firewalld { flags owner; }");
    await tell(
      "add chain inet firewalld last { type filter hook forward priority 10; policy drop; }",
    );
    const there = "until nft list chain inet firewalld last 2>/dev/null; do sleep 0.05; done";
    await using cluster = await TestCluster.up([], { machine });
    const down = () => cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
    await down();
    await machine.serve([
      "sh",
      "-c",
      `tail -f -n +1 /run/commands | nft -i >/dev/null & ${there}; wait`,
    ]);
    const link = `kb-${cluster.state.id}`;
    expect(await cluster.kubun(["up", "--detach", ...cluster.flags])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        `is owned by another program: run 'firewall-cmd --permanent --zone=trusted --add-interface=${link} && firewall-cmd --reload'`,
      ),
    });
    const status = await cluster.kubun(["status", `--data-dir=${cluster.dataDir}`]);
    expect([status.code, status.stdout]).toEqual([
      1,
      expect.stringMatching(/: not ready\n.*\nfirewall +- +firewall table inet firewalld blocks/s),
    ]);
    const doctor = await cluster.kubun(["doctor", `--data-dir=${cluster.dataDir}`]);
    expect(doctor.stdout).toContain(
      "inet firewalld last can stop pods, and only its own program can change it",
    );
    await tell(`add rule inet firewalld last iifname "${link}" accept`);
    await until("the rule", async () =>
      (await machine.ok(["nft", "list", "ruleset"])).includes(`iifname "${link}" accept`),
    );
    await down();
    expect(await cluster.start()).not.toContain("firewall");
  });

  test("doctor reports what a machine lacks, what up will do there, and whether it can", async () => {
    await using machine = await OwnMachine.boot();
    await machine.ok(["sh", "-c", "iptables -P FORWARD DROP; ip route add 10.96.7.0/24 dev eth0"]);
    const doctor = (...flags: string[]) =>
      machine.run([executable, "doctor", "--data-dir=/run/none", ...flags]);
    const well = await doctor();
    expect(well, well.stderr).toMatchObject({ code: 0 });
    expect(well.stdout).toContain(
      "services 172.16.0.0/20; services get 172.16.0.0/20, because 10.96.0.0/12 holds 10.96.7.0/24",
    );
    expect(well.stdout).toContain("ip filter FORWARD would stop pods");
    await machine.ok(["mount", "-t", "tmpfs", "-o", "size=10m", "tmpfs", "/run"]);
    const full = await doctor("-o", "json");
    expect(full.code).toBe(1);
    const { ready, checks } = JSON.parse(full.stdout) as {
      ready: boolean;
      checks: { name: string; state: string }[];
    };
    expect(ready).toBe(false);
    expect(checks.filter((c) => c.state === "missing").map((c) => c.name)).toEqual(["disk"]);
  });

  test("a cluster keeps working when its machine changes its address and name, and loses and regains its network", async () => {
    await using machine = await OwnMachine.boot();
    await using cluster = await TestCluster.up([], { machine });
    await buildBox(cluster);
    const web = ["--", "nc", "-ll", "-p", "80", "-e", "echo", "served"];
    await cluster.kubectl(["run", "web", `--image=${BOX}`, "--port=80", "--expose", ...web]);
    await cluster.kubectl(["wait", "--for=condition=Ready", "pod/web", "--timeout=100s"]);
    const address = await cluster.kubectl([
      "get",
      "service",
      "web",
      "-o",
      "jsonpath={.spec.clusterIP}",
    ]);
    const started = await cluster.kubectl([
      "get",
      "pod",
      "web",
      "-o",
      "jsonpath={.status.containerStatuses[0].containerID}",
    ]);
    const works = async () => {
      await cluster.kubectl(["logs", "web"]);
      await cluster.kubectl(["exec", "web", "--", "nslookup", "web.default.svc.cluster.local"]);
      expect(await machine.ok(["busybox", "nc", "-w", "5", address, "80"])).toBe("served\n");
    };
    await eventually(works);

    await machine.ok([
      "sh",
      "-c",
      "ip addr flush dev eth0; ip addr add 203.0.113.77/24 dev eth0; ip route add default via 203.0.113.1",
    ]);
    await works();
    await machine.ok(["ip", "link", "del", "eth0"]);
    await works();
    // VPN scripts and network managers leave the machine in this state.
    const settings = "/proc/sys/net/ipv4/ip_forward /proc/sys/net/bridge/bridge-nf-call-iptables";
    await machine.ok([
      "sh",
      "-c",
      `echo 0 | tee ${settings}; ip addr flush dev kb-${cluster.state.id}`,
    ]);
    const ask = () => cluster.tryKubectl(["exec", "web", "--", "nc", "-w", "2", address, "80"]);
    await until("the cluster's network", async () => (await ask()).stdout === "served\n");
    // The Service can answer before the periodic check has restored the bridge's sysctl.
    await until(
      "both sysctls",
      async () => (await machine.ok(["sh", "-c", `cat ${settings}`])) === "1\n1\n",
    );
    await works();
    await machine.ok(["hostname", "renamed"]);
    await machine.ok(["kill", "-9", String(cluster.state.pid)]);
    await cluster.start();
    await works();
    expect(
      await cluster.kubectl([
        "get",
        "pod",
        "web",
        "-o",
        "jsonpath={.status.containerStatuses[0].containerID}",
      ]),
    ).toBe(started);

    await connectOutside(machine);
    await works();
    expect(
      await cluster.kubectl(["exec", "web", "--", "nc", "-w", "5", "198.51.100.1", "80"]),
    ).toBe("outside\n");
    await cluster.kubun(["down", `--data-dir=${cluster.dataDir}`]);
    expect(await machine.ok(["ip", "rule"])).not.toContain("33000");
  });
});

/** A network that has a server at its gateway, as a machine gets it that is plugged in. */
async function connectOutside(machine: OwnMachine): Promise<void> {
  await machine.ok(["ip", "netns", "add", "outside"]);
  const commands = `ip link add eth0 type veth peer name eth0 netns outside
    ip addr add 198.51.100.2/24 dev eth0
    ip link set eth0 up
    ip -n outside addr add 198.51.100.1/24 dev eth0
    ip -n outside link set eth0 up
    ip route add default via 198.51.100.1`;
  await machine.ok(["sh", "-ec", commands]);
  await machine.serve([
    "ip",
    "netns",
    "exec",
    "outside",
    "sh",
    "-c",
    "echo up; exec busybox nc -ll -p 80 -e echo outside",
  ]);
  // The line comes before nc listens.
  await until("the server outside", () =>
    machine.ok(["ip", "netns", "exec", "outside", "ss", "-Hltn", "sport = :80"]),
  );
}
