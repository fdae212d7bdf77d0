import { afterAll, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { formatNetwork, parseNetwork } from "../../../api/rules/ip.ts";
import { inNamespace } from "../../../platform/linux/netns.ts";
import { mustRun, run } from "../../../platform/process.ts";
import { lacks } from "../../../testing/needs.ts";
import { Speaker } from "../speaker/speaker.ts";
import { address, ownRoute, speakerConfig } from "../testing.ts";
import { Kernel } from "./kernel.ts";

const isRoot = process.getuid?.() === 0;

const space = `kbgp-${randomBytes(3).toString("hex")}`;
const ip = (...words: string[]) => mustRun(["ip", "-n", space, ...words]);

beforeAll(async () => {
  if (!isRoot) return;
  await mustRun(["ip", "netns", "add", space]);
  const commands = [
    "link add v0 type veth peer name v1",
    // A link-local address would cause events a second or two later, when its DAD ends.
    ...["link set v0 addrgenmode none", "link set v1 addrgenmode none"],
    ...["link set v0 up", "link set v1 up"],
    ...["address add 10.0.0.1/24 dev v0", "address add fd00::1/64 dev v0 nodad"],
  ];
  await mustRun(["ip", "-n", space, "-batch", "-"], { input: commands.join("\n") });
});
afterAll(async () => {
  if (isRoot) await run(["ip", "netns", "delete", space]);
});

test.skipIf(lacks("root"))(
  "routes of both families are added, changed and removed, and foreign routes stay",
  async () => {
    using kernel = inNamespace("net", `/run/netns/${space}`, () => new Kernel(108));
    const speaker = new Speaker(speakerConfig("10.0.0.1"), { now: () => 0, random: Math.random });
    /** Sets a prefix's next hops, and returns the kernel's route. */
    const have = async (family: 0 | 1, prefix: string, hops: readonly string[]) => {
      const [rib, fib] = [speaker.ribs[family], speaker.fibs[family]];
      const { network } = ownRoute(prefix);
      const place = { bytes: address(prefix.split("/")[0]!), at: 0, length: network.prefix };
      rib.removeRoutesFrom(1);
      for (const [i, hop] of hops.entries()) {
        const id = speaker.attributes.add({ origin: 0, asPath: [], nextHop: address(hop) });
        rib.announce(1, place, i, id, id, 0);
        speaker.attributes.release(id);
      }
      for (const hop of speaker.attributes.hops.takeUnresolved())
        speaker.setGateways(hop, kernel.routeTo(hop.address)?.gateways, 0);
      speaker.processChanges();
      const refused = kernel.apply(fib, rib.prefixes) ?? [];
      const listed = await ip(family === 0 ? "-4" : "-6", "route", "show", prefix);
      const [first = "", ...rest] = listed.trim().split("\n\t");
      const text = [first, ...rest.sort()].join(" ");
      return `${refused.map(({ errno }) => `errno ${errno} `).join("")}${text
        .replace(/ (weight 1|pref medium|proto|metric 1024)/g, "")
        .replace(/\s+/g, " ")
        .trim()}`;
    };
    expect(await have(0, "10.1.0.0/16", ["10.0.0.2"])).toBe("10.1.0.0/16 via 10.0.0.2 dev v0 108");
    expect(await have(0, "10.1.0.0/16", ["10.0.0.2", "10.0.0.3"])).toBe(
      "10.1.0.0/16 108 nexthop via 10.0.0.2 dev v0 nexthop via 10.0.0.3 dev v0",
    );
    expect(await have(0, "10.1.0.0/16", ["10.0.0.3"])).toBe("10.1.0.0/16 via 10.0.0.3 dev v0 108");
    expect(await have(0, "10.1.0.0/16", [])).toBe("");
    expect(await have(1, "fd01::/64", ["fd00::2"])).toBe("fd01::/64 via fd00::2 dev v0 108");
    expect(await have(1, "fd01::/64", ["fd00::2", "fd00::3"])).toBe(
      "fd01::/64 108 nexthop via fd00::2 dev v0 nexthop via fd00::3 dev v0",
    );
    expect(await have(1, "fd01::/64", ["fd00::3"])).toBe("fd01::/64 via fd00::3 dev v0 108");
    // A route with an unreachable next hop is not installed.
    expect(await have(1, "fd01::/64", ["fd77::3"])).toBe("");
    await ip(
      "route",
      "add",
      "10.2.0.0/16",
      "via",
      "10.0.0.9",
      "metric",
      "1024",
      "protocol",
      "static",
    );
    expect(await have(0, "10.2.0.0/16", ["10.0.0.2"])).toBe(
      "errno 17 10.2.0.0/16 via 10.0.0.9 dev v0 static",
    );

    // The next resync retries a rejected route, although no peer has sent an update.
    await ip("route", "delete", "10.2.0.0/16");
    kernel.resync(speaker.fibs[0], speaker.ribs[0].prefixes);
    expect(kernel.apply(speaker.fibs[0], speaker.ribs[0].prefixes)).toEqual([]);
    expect(await ip("route", "show", "10.2.0.0/16")).toContain("via 10.0.0.2 dev v0 proto 108");
  },
);

test.skipIf(lacks("root"))(
  "other programs' changes are reported, and the speaker's own are not",
  async () => {
    using kernel = inNamespace("net", `/run/netns/${space}`, () => new Kernel(108));
    using events = inNamespace("net", `/run/netns/${space}`, () => kernel.subscribeToRouteEvents());
    const speaker = new Speaker(
      speakerConfig("10.0.0.1", { routes: [ownRoute("10.7.0.0/16", { priority: 9 })] }),
      {
        now: () => 0,
        random: Math.random,
      },
    );
    speaker.processChanges();
    expect([kernel.apply(speaker.fibs[0], speaker.ribs[0].prefixes), events.changed()]).toEqual([
      [],
      false,
    ]);
    expect(await ip("route", "show", "10.7.0.0/16")).toContain("blackhole 10.7.0.0/16");
    await ip("route", "delete", "blackhole", "10.7.0.0/16");
    expect(events.changed()).toBe(true);
    kernel.resync(speaker.fibs[0], speaker.ribs[0].prefixes);
    kernel.apply(speaker.fibs[0], speaker.ribs[0].prefixes);
    expect(await ip("route", "show", "10.7.0.0/16")).toContain("blackhole 10.7.0.0/16");
  },
);

test.skipIf(lacks("root"))("pods are found by the routes to their links", async () => {
  using kernel = inNamespace("net", `/run/netns/${space}`, () => new Kernel(108));
  await ip("route", "add", "10.3.0.7", "dev", "v0", "scope", "link");
  await ip("route", "add", "10.3.0.8", "dev", "v0", "scope", "link", "protocol", "80");
  await ip("-6", "route", "add", "fd03::7", "dev", "v0");
  // Routes to another host, and routes outside the pools, are not advertised.
  await ip("route", "add", "10.3.0.9", "via", "10.0.0.9");
  await ip("route", "add", "10.4.0.7", "dev", "v0");
  expect(
    kernel.podRoutes(["10.3.0.0/16", "fd03::/64"].map(parseNetwork)).map(formatNetwork),
  ).toEqual(["10.3.0.7/32", "10.3.0.8/32", "fd03::7/128"]);
});
