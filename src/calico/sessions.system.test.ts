// @long
// @reads src/calico/bgp/connections.ts src/calico/node/publisher.ts
import { expect, test } from "bun:test";
import { lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import { recipe, startHosts } from "./testing/hosts.ts";

/** Longer than the 120 s that Bun gives an accepted socket, on a timer that no test can advance. */
const IDLE = 130_000;

test.skipIf(lacks("root", "ip", "nft", "curl", "unshare"))(
  "an accepted BGP session stays up, and a second host with the same node name gives way",
  async () => {
    await using stack = new AsyncDisposableStack();
    const [one, two, three] = await startHosts(stack);
    const [startStore, startNode] = recipe("calico-etcd.md");
    await one.start(startStore!);
    await Promise.all([one, two].map((host) => host.start(startNode!)));
    await until("the session", () => one.log.includes("session established"));
    await Bun.sleep(IDLE);
    expect(one.log.slice(one.log.indexOf("session established"))).not.toContain("session ended");

    await three.start("NODENAME=host-1 kubun calico node &");
    await until("the conflict", () => three.log.includes("also uses the node name host-1"));
    expect(await one.sh("kubun calicoctl get node host-1 -o wide")).toContain("192.0.2.1/24");
  },
  300_000,
);
