import { describe, expect, test } from "bun:test";
import { prefixWithout } from "../../network/testing.ts";
import { logger } from "../../platform/log.ts";
import { TestNode } from "../../proxy/testing.ts";
import { lacks } from "../../testing/needs.ts";
import { Dataplane } from "./dataplane.ts";

describe.skipIf(lacks("root", "ip", "nft", "curl"))("on a kernel without fib", () => {
  test.each(["cni0", "cni*"])(
    "only sources that are routed to %s pass the reverse path check",
    async (bridge) => {
      await using node = await TestNode.make(1);
      await node.serve("node", 8080, "node");
      const commandPrefix = [...node.prefix("node"), ...prefixWithout(["fib"])];
      const dataplane = new Dataplane({
        tableName: "t",
        podNetworks: [],
        bridge,
        commandPrefix,
        log: logger("felix"),
      });
      await dataplane.apply();
      for (const [ip, source, target] of [
        ["ip", "192.0.2.7", "10.99.0.1"],
        ["ip6", "2001:db8::7", "[fd99::1]"],
      ] as const) {
        // This chain would drop the pod, which is unknown.
        await node.in("node", "nft", "flush", "chain", ip, "t", "input-egress");
        await node.in(0, "ip", "address", "add", source, "dev", "eth0", "nodad");
        await node.in("node", "ip", "route", "add", source, "dev", "cni0");
        const get = (seconds: string) =>
          node.in(0, "curl", "-sS", "-m", seconds, "--interface", source, `http://${target}:8080/`);
        await expect(get("0.3")).rejects.toThrow("(28)");
        await dataplane.apply();
        expect(await get("60")).toBe(`node ${source}`);
      }
    },
  );
});
