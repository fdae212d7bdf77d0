import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../testing/needs.ts";
import { calico, documents, type Host, Lab, until } from "./testing.ts";

describe.skipIf(lacks("root", "ip", "nsenter", "bird", "birdc", "ping"))("next hops", () => {
  let lab: Lab;
  let ours: Host;
  let birds: readonly Host[];
  beforeAll(async () => {
    lab = await Lab.make(3);
    const [first, ...others] = lab.hosts;
    [ours, birds] = [first!, others];
    await ours.run("ip", "address", "add", "10.1.0.1/32", "dev", "lo");
    // Both have the same address, like an anycast Service.
    for (const bird of birds) await bird.run("ip", "address", "add", "10.2.0.1/32", "dev", "lo");
  });
  afterAll(() => lab?.[Symbol.asyncDispose]());

  test("of IPv6 carry IPv4 routes on IPv6-only nodes, with ECMP", async () => {
    const peers = birds.map((b) =>
      calico("BGPPeer", `n${b.n}`, { peerIP: b.addressV6, asNumber: 65_000 + b.n }),
    );
    const node = {
      apiVersion: "v1",
      kind: "Node",
      spec: { podCIDRs: ["10.1.0.0/24"] },
      metadata: {
        name: "n1",
        annotations: { "projectcalico.org/IPv6Address": `${ours.addressV6}/64` },
      },
    };
    for (const bird of birds)
      bird.bird(`
        protocol kernel { ipv4 { export where source = RTS_BGP; }; }
        protocol static { ipv4; route 10.2.0.0/24 blackhole; }
        protocol bgp { local ${bird.addressV6} as ${65_000 + bird.n}; neighbor ${ours.addressV6} as 64512; connect retry time 1; connect delay time 1;
          ipv4 { import all; export where source = RTS_STATIC; extended next hop on; }; }`);
    ours.kubun(documents(JSON.stringify(node), ...peers));
    const nextHopVia = (bird: Host) => `via inet6 ${bird.addressV6} dev eth0 weight 1`;
    const listsBothHops = (text: string) =>
      birds.every((bird) => text.replace(/\s+/g, " ").includes(nextHopVia(bird)));
    await until("both ways", () => ours.run("ip", "route", "show", "10.2.0.0/24"), listsBothHops);
    for (const bird of birds)
      await until(
        "the way back",
        () => bird.run("ip", "route"),
        (t) => t.includes(`10.1.0.0/24 via inet6 ${ours.addressV6}`),
      );
    // Disabling one peer removes its next hop.
    await birds[0]!.birdc("disable all", "bird.ctl");
    await until(
      "one way",
      () => ours.run("ip", "route", "show", "10.2.0.0/24"),
      (t) => !listsBothHops(t) && t.includes(birds[1]!.addressV6),
    );
    expect(await (await ours.ping("10.2.0.1")).stopAndCountLost()).toBe(0);
  });

  test("that become unreachable lose their routes until they return", async () => {
    const [, bird] = birds as [Host, Host];
    const route = () => ours.run("ip", "route", "show", "10.2.0.0/24");
    await ours.run("ip", "link", "set", "eth0", "down");
    await until(
      "no route",
      () => ours.birdc("show route 10.2.0.0/24"),
      (t) => t.includes("unreachable"),
    );
    await ours.run("ip", "link", "set", "eth0", "up");
    await ours.run("ip", "address", "replace", `${ours.addressV6}/64`, "dev", "eth0", "nodad");
    await until("the route again", route, (t) => t.includes(bird.addressV6));
    // A route that another program deletes is restored.
    await ours.run("ip", "route", "delete", "10.2.0.0/24");
    await until("the route once more", route, (t) => t.includes(bird.addressV6));
  });
});
