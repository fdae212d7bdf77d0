// The manual's recipes for hosts without Kubernetes, as they are printed.
//
// @reads docs/calico-etcd.md docs/reference/calico.md src/calico src/components/calico/
// @reads src/cmd/components/calico src/cmd/tools/calicoctl/
import { expect, test } from "bun:test";
import { lacks } from "../testing/needs.ts";
import { eventually, until } from "../testing/until.ts";
import { addressIn, ETCD_ENDPOINTS, recipe, startHosts } from "./testing/hosts.ts";

const [startStore, startNode, addContainer, protect, addMachine] = recipe("calico-etcd.md");
const [useReflector] = recipe("reference/calico.md", "### Route reflectors");

const plugin = addContainer!.replace("ip netns add web", "");

const MACHINE = "10.65.200.1";
/** A veth pair stands for the tap device and its guest. */
const BOOT_MACHINE = `ip netns add vm; ip link add tap0 up type veth peer name eth0 netns vm
ip -n vm address add ${MACHINE}/32 dev eth0; ip -n vm link set eth0 up; ip -n vm route add default via 192.0.2.2 dev eth0 onlink`;
const POLICY_KEY = "/calico/resources/v3/projectcalico.org/globalnetworkpolicies/web";

test.skipIf(lacks("root", "ip", "nft", "busybox", "curl", "unshare", "etcdctl", "iptables"))(
  "three hosts on etcd route through a reflector, and enforce policies while etcd restarts",
  async () => {
    await using stack = new AsyncDisposableStack();
    const hosts = await startHosts(stack);
    const [one, two, three] = hosts;
    // As on a host with Docker.
    await two.sh("iptables -P FORWARD DROP");
    const store = await one.start(startStore!);
    const nodes = await Promise.all(hosts.map((host) => host.start(startNode!)));
    await one.sh(useReflector!);
    const [first, second, third] = await Promise.all(
      hosts.map(async (host) => addressIn(await host.sh(addContainer!))),
    );
    await two.sh(addMachine!);
    await two.sh(BOOT_MACHINE);

    const probes = {
      "1 to 2": () => one.pings("web", second!),
      "1 to 3": () => one.pings("web", third!),
      "2 to 3": () => two.pings("web", third!),
      "3 to 1": () => three.pings("web", first!),
      "3 to the VM": () => three.pings("web", MACHINE),
      "the VM to 3": () => two.pings("vm", third!),
      "host-1 to the VM": () => one.pings("", MACHINE),
      "host-1 to host-3": () => one.pings("", "192.0.2.3"),
      "3 to host-3": () => three.pings("web", "192.0.2.3"),
    };
    const blocked = async (): Promise<string[]> => {
      const passed = await Promise.all(Object.values(probes).map((probe) => probe()));
      return Object.keys(probes).filter((_, i) => !passed[i]);
    };
    // The profile admits only the network's own endpoints.
    await eventually(async () => expect(await blocked()).toEqual(["host-1 to the VM"]));
    for (const client of [two, three])
      expect((await client.sh("kubun calicoctl node status")).match(/192\.0\.2\.\d/g)).toEqual([
        "192.0.2.1",
      ]);

    await one.sh(protect!);
    const denied = ["1 to 3", "the VM to 3", "host-1 to the VM", "host-1 to host-3", "3 to host-3"];
    await eventually(async () => expect(await blocked()).toEqual(denied));

    await one.sh(`kill -KILL ${store}`);
    expect(await blocked()).toEqual(denied);
    await one.start(startStore!);
    expect(await blocked()).toEqual(denied);

    await eventually(() =>
      one.sh(`etcdctl --endpoints ${ETCD_ENDPOINTS} put ${POLICY_KEY} '{"spec":'`),
    );
    await until("the invalid value to be logged", () => three.log.includes(POLICY_KEY));
    await three.sh(`kill -KILL ${nodes[2]}; while curl -s 127.0.0.1:9091; do :; done`);
    await three.start(startNode!);
    expect(await blocked()).toEqual(denied);

    await one.sh("kubun calicoctl delete gnp web; kubun calicoctl delete wep host--2-qemu-vm-eth0");
    await until("the policy's deletion to take effect", probes["1 to 3"]);
    await eventually(async () => expect(await two.sh("ip route")).not.toContain(MACHINE));
    expect(addressIn(await two.sh(plugin))).toBe(second!);
    const secondInterface = plugin.replace("eth0", "eth1");
    expect((await one.run(secondInterface)).stdout).toContain("already has eth0");
    expect((await one.run(secondInterface.replace("=ADD", "=CHECK"))).stdout).toContain(
      "no interface eth1",
    );
    await one.sh(secondInterface.replace("=ADD", "=DEL"));
    await two.sh(plugin.replace("=ADD", "=DEL"));
    expect(addressIn(await two.sh(`export CNI_ARGS=IP=10.65.7.7${plugin}`))).toBe("10.65.7.7");
    expect(await one.sh("kubun calicoctl ipam check")).toMatch(
      /record 3 allocations.*found 0 problems/s,
    );

    await one.sh("kubun calicoctl delete wep host--1-cni-web-eth0");
    expect((await one.run(plugin.replace("=ADD", "=CHECK"))).stdout).toContain(
      "no WorkloadEndpoint",
    );

    const asUser = await two.run(
      `cp -L kubun /run; cd /; HOME=/run setpriv --reuid 65534 --regid 65534 --clear-groups /run/kubun calicoctl node status`,
    );
    expect(asUser.stderr).toMatch(/needs root.*sudo .*calicoctl node status/s);
  },
  300_000,
);
