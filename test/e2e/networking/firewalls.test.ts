// Clusters behind the real firewalld and ufw, with their default settings.
//
// @slow-peers firewalls releases
import { describe, expect, test } from "bun:test";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { releaseExecutable, releaseInHistory } from "../support/release.ts";
import { firewallRoot } from "../support/tools.ts";

const TIMEOUT = 600_000;

/** 0.11.0, which opened the published ports itself. */
const OPENING_RELEASE = "a6657b9ce";
const hasOpeningRelease = await releaseInHistory(OPENING_RELEASE);

/**
 * Puts the firewalls' programs on the host's PATH. They run in a chroot, which the packages' own
 * scripts have not set up.
 */
const INSTALL = `root=/run/firewalls
mkdir $root $root-upper $root-work
mount -t overlay -o lowerdir=$0,upperdir=$root-upper,workdir=$root-work overlay $root
for dir in dev proc sys; do mkdir -p $root/$dir; mount --rbind /$dir $root/$dir; done
mkdir -p $root/run/dbus $root/var/log
printf 'root:x:0:0::/root:/bin/sh\\nmessagebus:x:101:101::/:/bin/false\\n' >$root/etc/passwd
printf 'root:x:0:\\nmessagebus:x:101:\\n' >$root/etc/group
cp /etc/protocols /etc/services $root/etc
for name in iptables ip6tables; do for verb in "" -save -restore; do ln -s xtables-nft-multi $root/usr/sbin/$name$verb; done; done
cp $root/usr/share/ufw/iptables/*.rules $root/usr/share/ufw/ufw.conf $root/etc/ufw
for name in dbus-daemon firewalld firewall-cmd ufw; do
  printf '#!/bin/sh\\nexec chroot %s %s "$@"\\n' $root $name >../bin/$name
  chmod +x ../bin/$name
done`;

const START_FIREWALLD = `dbus-daemon --system --fork; firewalld --nofork --nopid >firewalld.log 2>&1 &
until firewall-cmd --state; do sleep 0.2; done`;

/**
 * On a busy machine, the reload outlasts D-Bus's timeout and goes on. firewalld answers the next
 * call once it is done.
 */
const RELOAD_FIREWALLD = `firewall-cmd --complete-reload 2>reload.log || grep 'Did not receive a reply' reload.log
until firewall-cmd --state; do sleep 0.2; done`;

const START_PODS = `mkdir box; cp "$(command -v busybox)" box; kubun image build box -t box:1
kubectl run web --image=box:1 --port=80 --expose --overrides='{"spec":{"nodeName":"'$0'"}}' -- /busybox nc -ll -p 80 -e /busybox echo served
kubectl run client --image=box:1 --overrides='{"spec":{"nodeName":"one"}}' -- /busybox sleep 1000`;

async function bootHost(
  network: TestNetwork,
  name: string,
  startFirewall: string,
): Promise<TestHost> {
  const host = await network.host(name);
  await host.ok(["sh", "-ec", INSTALL, firewallRoot()]);
  await host.sh(startFirewall);
  return host;
}

/** A pod reaches DNS on the machine, and through a Service another pod. */
const expectTraffic = (host: TestHost): Promise<void> =>
  eventually(async () =>
    expect(await host.sh("kubectl exec client -- /busybox nc -w 2 web 80")).toBe("served\n"),
  );

const PUBLISH = "--ingress-address 0.0.0.0";

const connect = (network: TestNetwork, host: TestHost, port: number): Promise<string> =>
  network.sh(`busybox nc -w 2 ${host.address} ${port} </dev/null && echo open || echo closed`);

const commandsIn = (output: string): string[] =>
  (output.match(/(?<=run: )sudo .*/g) ?? []).map((line) => line.replaceAll("sudo ", ""));

/**
 * A neighbor reaches the Ingress once the printed command has run, and no other program's port.
 * @param output that of `up`
 */
async function openIngress(network: TestNetwork, host: TestHost, output: string): Promise<void> {
  const commands = commandsIn(output);
  expect(commands).toHaveLength(1);
  await host.sh("busybox httpd -p 7000; kubectl create ingress web --default-backend=web:80");
  await eventually(() => host.sh(`busybox nc -w 2 ${host.address} 80 </dev/null`));
  expect(await connect(network, host, 80)).toBe("closed\n");
  for (const command of ["status", "doctor"])
    expect(commandsIn(await host.sh(`kubun ${command} 2>&1`))).toEqual(commands);
  await host.sh(commands[0]!);
  expect(await connect(network, host, 80)).toBe("open\n");
  expect(await connect(network, host, 7000)).toBe("closed\n");
  expect(await host.sh("kubun status 2>&1")).not.toContain("PortBlocked");
}

/** A worker joins after the one command that `token create` prints, and that the join suggests. */
async function join(one: TestHost, two: TestHost, tool: string): Promise<void> {
  const output = await one.sh("kubun token create 2>&1");
  const line = `${/^(?:sudo )?(kubun join .*)/m.exec(output)![1]} --detach`;
  const commands = commandsIn(output);
  expect(commands).toHaveLength(1);
  const refusal = await two.sh(`! ${line} 2>&1`);
  expect(refusal.replaceAll("sudo ", "")).toContain(`${`${tool}:`.padEnd(11)}${commands[0]}\n`);
  await one.sh(commands[0]!);
  await two.sh(line);
}

describe.skipIf(lacks(exhaustive, ...containers, "mmdebstrap", "kubectl"))(
  "Debian 13's firewalls",
  () => {
    test(
      "with firewalld, pods of two machines work, also after a reload, and nothing stays",
      async () => {
        await using network = await TestNetwork.create();
        const one = await bootHost(network, "one", START_FIREWALLD);
        const two = await bootHost(network, "two", START_FIREWALLD);
        const settings =
          "firewall-cmd --info-zone=trusted; firewall-cmd --list-rich-rules; ls /run | grep firewalld || true";
        const before = await one.sh(settings);
        expect(await one.sh("kubun doctor")).toMatch(
          /✓ firewall +inet firewalld \S+.* would stop pods/,
        );

        const output = await one.sh(`kubun up --name dev --detach ${PUBLISH} 2>&1`);
        expect(output).not.toContain("✗");
        await join(one, two, "firewalld");
        await one.ok(["sh", "-ec", START_PODS, "two"]);
        await expectTraffic(one);
        await openIngress(network, one, output);
        const metrics = `kubectl exec client -- /busybox nc -w 2 ${two.address} 10249 </dev/null`;
        await eventually(() => one.sh(metrics));
        expect(await one.sh("firewall-cmd --zone=trusted --list-interfaces")).toContain("kb-");
        expect(await one.sh("firewall-cmd --permanent --zone=trusted --list-interfaces")).toBe(
          "\n",
        );

        for (const host of [one, two]) await host.sh(RELOAD_FIREWALLD);
        await expectTraffic(one);
        await eventually(() => one.sh("kubun status"));
        expect(await connect(network, one, 80)).toBe("open\n");

        await two.sh("kubun leave");
        await one.sh("kubun down --name dev --grace-period 0");
        expect([await one.sh(settings), await two.sh(settings)]).toEqual([before, before]);
      },
      TIMEOUT,
    );

    test(
      "with ufw, pods of two machines work, also after a reload, and nothing stays",
      async () => {
        await using network = await TestNetwork.create();
        const one = await bootHost(network, "one", "ufw --force enable");
        const two = await bootHost(network, "two", "ufw --force enable");
        const rules = "chroot /run/firewalls iptables -S | grep -v ufw-user-input | sort";
        const before = await one.sh(rules);
        expect(before).toContain("-P FORWARD DROP\n-P INPUT DROP\n");

        const output = await one.sh(`kubun up --name dev --detach ${PUBLISH} 2>&1`);
        expect(output).not.toContain("✗");
        await join(one, two, "ufw");
        await one.ok(["sh", "-ec", START_PODS, "two"]);
        await expectTraffic(one);
        await openIngress(network, one, output);
        for (const host of [one, two]) await host.sh("ufw reload");
        await expectTraffic(one);

        await two.sh("kubun leave");
        await one.sh("kubun down --name dev --grace-period 0");
        expect([await one.sh(rules), await two.sh(rules)]).toEqual([before, before]);
      },
      TIMEOUT,
    );

    test.skipIf(lacks(hasOpeningRelease)).each([
      ["ufw", "ufw --force enable"],
      ["firewalld", START_FIREWALLD],
    ])(
      "with %s, doctor names the ports that 0.11.0 has opened, and taking its cluster over closes them",
      async (_, startFirewall) => {
        await using network = await TestNetwork.create();
        const host = await bootHost(network, "one", startFirewall);
        host.install([await releaseExecutable(OPENING_RELEASE)]);
        const flags = "--bind-address 0.0.0.0 --proxy-arg metrics-bind-address=0.0.0.0:10249";
        await host.sh(`kubun up --name dev --detach ${flags}`);
        await host.ok(["sh", "-ec", START_PODS, "one"]);
        const ports = () => Promise.all([6443, 10249].map((port) => connect(network, host, port)));
        await eventually(async () => expect(await ports()).toEqual(["open\n", "open\n"]));

        host.install(program);
        const report = await host.sh("kubun doctor 2>&1");
        expect(report).toMatch(/PortWillClose.* 6443 of the API server/);
        expect(report).toMatch(/PortWillClose.* 10249 of kube-proxy/);
        expect(report).not.toMatch(/✓ firewall/);
        await host.sh("kubun up --name dev --detach --disable metrics-endpoints");
        await eventually(async () => expect(await ports()).toEqual(["closed\n", "closed\n"]));
        await expectTraffic(host);
        await host.sh(commandsIn(report).join("\n"));
        expect(await ports()).toEqual(["open\n", "open\n"]);
        await host.sh("kubun down --name dev --grace-period 0");
        expect(await host.sh("nft list ruleset; ip xfrm policy")).not.toMatch(
          /kubun|priority \d{9}/,
        );
      },
      TIMEOUT,
    );
  },
);
