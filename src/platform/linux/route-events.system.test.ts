import { expect, test } from "bun:test";
import { lacks } from "../../testing/needs.ts";
import { mustRun } from "../process.ts";
import { inNamespace } from "./netns.ts";
import { RouteEvents } from "./route-events.ts";

test.skipIf(lacks("root"))(
  "only changes to links, addresses, routes and permanent neighbors are reported",
  async () => {
    const name = `kbre-${process.pid}`;
    await mustRun(["ip", "netns", "add", name]);
    try {
      using events = inNamespace("net", `/run/netns/${name}`, () => new RouteEvents());
      const after = async (...command: string[]) => {
        await mustRun(["ip", "netns", "exec", name, ...command]);
        return events.changed();
      };
      expect(events.changed()).toBe(false);
      const reported: Record<string, boolean> = {};
      for (const [command, expected] of [
        ["ip link add eth0 type veth peer name eth1", true],
        ["ip link show", false],
        ["ip address add 10.1.0.1/24 dev eth0", true],
        ["ip link set eth0 up", true],
        ["ip route add 10.2.0.0/24 dev eth0", true],
        ["ip route delete 10.2.0.0/24", true],
        ["ip neighbour add 10.1.0.2 lladdr 02:00:00:00:00:02 dev eth0 nud permanent", true],
        ["ip neighbour delete 10.1.0.2 dev eth0", true],
        ["ip neighbour add 10.1.0.3 lladdr 02:00:00:00:00:03 dev eth0 nud stale", false],
        ["ip link add vx0 type vxlan id 1 dstport 8472", true],
        ["bridge fdb append 02:00:00:00:00:02 dev vx0 dst 10.1.0.2 self permanent", true],
        ["bridge fdb delete 02:00:00:00:00:02 dev vx0 dst 10.1.0.2 self", true],
      ] as const) {
        reported[command] = (await after(...command.split(" "))) === expected;
      }
      expect(Object.entries(reported).filter(([, right]) => !right)).toEqual([]);
    } finally {
      await mustRun(["ip", "netns", "delete", name]);
    }
  },
);
