import { describe, expect, test } from "bun:test";
import { parseNetwork } from "../../../api/rules/ip.ts";
import { seed, seeded } from "../../../testing/seed.ts";
import { type Family, IPV4 } from "../model/family.ts";
import { Cease, Code, notification, shutdownNotification } from "../model/notification.ts";
import { Filter } from "../policy/filter.ts";
import { address, type Node, neighbor, ownRoute, Simulation } from "../testing.ts";
import { encodeNotification } from "../wire/control-messages.ts";
import { frame, keepalive, MessageType } from "../wire/frame.ts";
import { encodeOpen } from "../wire/open.ts";
import { prefixes as textPrefixes } from "../wire/testing.ts";
import { encodeAnnouncements } from "../wire/writer.ts";

const attributesAt = (node: Node, prefix: string) => {
  const rib = node.speaker.ribs[0];
  const { base, prefix: length } = parseNetwork(prefix);
  const id = rib.prefixes.find(
    Uint8Array.from([24n, 16n, 8n, 0n], (s) => Number((base >> s) & 255n)),
    0,
    length,
  );
  const best = id === 0 ? 0 : rib.bestOf(id);
  return best === 0 ? undefined : node.speaker.attributes.get(rib.paths.acceptedAttributes[best]!);
};
const stateOf = (node: Node, ip: string) =>
  [...node.speaker.neighbors].find(({ config }) => config.name === ip)!.peer.state;
/** Builds an OPEN with the graceful restart capability. */
const openOf = (ip: string) => {
  const gracefulRestart = {
    restarted: false,
    time: 120,
    families: new Map<Family, boolean>([[IPV4, true]]),
  };
  const capabilities = {
    families: new Set<Family>([IPV4]),
    fourOctetAs: true,
    routeRefresh: true,
    extendedNextHop: false,
    gracefulRestart,
  };
  const identifier = Buffer.from(address(ip)).readUInt32BE(0);
  return encodeOpen({
    as: 64_512,
    holdTime: 90,
    identifier,
    capabilities: { ...capabilities, addPath: new Map() },
  });
};
const first = (node: Node) => [...node.speaker.neighbors][0]!;

/** Two speakers of an AS, with a route each. */
function pair(overrides: Parameters<typeof neighbor>[1] = {}, seed = 1) {
  const network = new Simulation(seed);
  const a = network.add("10.0.0.1", {
    neighbors: [neighbor("10.0.0.2", overrides)],
    routes: [ownRoute("10.1.0.0/26")],
  });
  const b = network.add("10.0.0.2", {
    neighbors: [neighbor("10.0.0.1", overrides)],
    routes: [ownRoute("10.2.0.0/26")],
  });
  network.run(10_000);
  return { network, a, b };
}

test("two speakers exchange their routes, whichever connects first", () => {
  for (let seed = 0; seed < 20; seed++) {
    const { a, b } = pair({}, seed);
    expect([seed, Object.fromEntries(a.routes())]).toEqual([
      seed,
      { "10.1.0.0/26": "own", "10.2.0.0/26": "10.0.0.2" },
    ]);
    expect([seed, Object.fromEntries(b.routes())]).toEqual([
      seed,
      { "10.1.0.0/26": "10.0.0.1", "10.2.0.0/26": "own" },
    ]);
  }
});

test("removed routes are withdrawn, as are all routes of a peer that sends Cease", () => {
  const { network, a, b } = pair({ restartTime: 120 });
  network.configure(b, { routes: [ownRoute("10.3.0.0/26")] });
  network.run(100);
  expect([...a.routes().keys()].sort()).toEqual(["10.1.0.0/26", "10.3.0.0/26"]);
  network.act(b, () => b.speaker.stop());
  network.run(100);
  expect([...a.routes().keys()]).toEqual(["10.1.0.0/26"]);
  expect(a.log.at(-1)).toContain("Received: Administrative shutdown");
});

test("a silent peer is dropped after the hold time, and reconnects", () => {
  const { network, a } = pair();
  network.blackhole("10.0.0.1", "10.0.0.2");
  network.run(80_000);
  expect(a.routes().size).toBe(2);
  network.run(11_000);
  expect(a.routes().size).toBe(1);
  network.heal("10.0.0.1", "10.0.0.2");
  network.run(60_000);
  expect(a.routes().size).toBe(2);
});

test("BFD down removes a peer's routes immediately, except during a graceful restart", () => {
  const lose = (independent: boolean, first: "silence" | "remove") => {
    const { network, a, b } = pair({ restartTime: 120 });
    if (first === "silence") network.blackhole("10.0.0.1", "10.0.0.2");
    else network.remove(b);
    network.run(500);
    network.act(a, () => a.speaker.bfdDown(address("10.0.0.2"), independent));
    network.run(500);
    return a.routes().size;
  };
  expect([
    lose(false, "silence"),
    lose(true, "silence"),
    lose(false, "remove"),
    lose(true, "remove"),
  ]).toEqual([1, 1, 2, 1]);
});

describe("a peer that restarts", () => {
  test("keeps its routes until End-of-RIB, and then loses the stale ones", () => {
    const { network, a, b } = pair({ restartTime: 120 });
    const neighbors = b.config.neighbors;
    network.remove(b);
    network.run(5000);
    expect([...a.routes().keys()].sort()).toEqual(["10.1.0.0/26", "10.2.0.0/26"]);
    const restarted = network.add(
      "10.0.0.2",
      { neighbors, routes: [ownRoute("10.9.0.0/26")] },
      15_000,
    );
    network.run(20_000);
    expect([...a.routes().keys()].sort()).toEqual(["10.1.0.0/26", "10.9.0.0/26"]);
    expect(restarted.routes().size).toBe(2);
  });

  test("loses them when it doesn't come back in time", () => {
    const { network, a, b } = pair({ restartTime: 120 });
    network.remove(b);
    network.run(119_000);
    expect(a.routes().size).toBe(2);
    network.run(5000);
    expect(a.routes().size).toBe(1);
  });

  test("replaces its old connection immediately if it supports graceful restart", () => {
    for (const restartTime of [120, 0]) {
      const { network, a, b } = pair({ restartTime });
      const { neighbors } = b.config;
      network.powerOff(b);
      network.run(1000);
      const restarted = network.add(
        "10.0.0.2",
        { neighbors, routes: [ownRoute("10.9.0.0/26")] },
        restartTime > 0 ? 15_000 : undefined,
      );
      network.run(20_000);
      const routes = [...a.routes().keys()].sort();
      expect([
        restartTime,
        routes.at(-1),
        stateOf(restarted, "10.0.0.1") === "Established",
      ]).toEqual(restartTime > 0 ? [120, "10.9.0.0/26", true] : [0, "10.2.0.0/26", false]);
      // Other peers must wait for the hold timer.
      network.run(150_000);
      expect([...a.routes().keys()].sort()).toEqual(["10.1.0.0/26", "10.9.0.0/26"]);
    }
  });

  describe("is distinguished from a late colliding connection", () => {
    const cross = () => {
      const { network, a, b } = pair({ restartTime: 120 });
      let second = 0;
      network.act(a, () => {
        second = a.speaker.accept(address("10.0.0.2"))!;
        a.speaker.onData(second, openOf("10.0.0.2"));
      });
      network.run(100);
      return { network, a, b, second };
    };
    const collision = encodeNotification(notification(Code.cease, Cease.collisionResolution));

    test("and it closes the second one", () => {
      const { network, a, second } = cross();
      network.act(a, () => a.speaker.onData(second, collision));
      network.run(100);
      expect([stateOf(a, "10.0.0.2"), a.log, first(a).peer.lastError]).toEqual([
        "Established",
        ["10.0.0.2: session established"],
        undefined,
      ]);
    });

    test("and it closes the first one, and keeps its routes", () => {
      const { network, a, b, second } = cross();
      network.inject(b, a, collision);
      expect(a.routes().size).toBe(2);
      network.act(a, () => a.speaker.onData(second, keepalive));
      expect([stateOf(a, "10.0.0.2"), a.routes().size]).toEqual(["Established", 2]);
    });
  });

  test("waits for BFD before connecting, up to a limit", () => {
    const begins = (restartTime: number, foundAfter: number) => {
      const { network, b } = pair({ restartTime });
      network.remove(b);
      const [start, other] = [network.now, address("10.0.0.1")];
      const restarted = network.add("10.0.0.2", { neighbors: b.config.neighbors }, 15_000, [other]);
      network.run(foundAfter);
      network.act(restarted, () => restarted.speaker.bfdUp(other));
      network.run(100);
      return [stateOf(restarted, "10.0.0.1"), first(restarted).since - start >= foundAfter];
    };
    expect([begins(120, 700), begins(120, 9800)]).toEqual(Array(2).fill(["Established", true]));
    // The wait ends after 10 s, or after the restart time if that is shorter.
    expect([begins(120, 11_000), begins(2, 5000), begins(0, 1000)]).toEqual(
      Array(3).fill(["Established", false]),
    );
  });

  test("defers route selection until its peers have sent their routes", () => {
    const { network, a, b } = pair({ restartTime: 120 });
    network.remove(b);
    const restarted = network.add("10.0.0.2", { neighbors: b.config.neighbors }, 15_000);
    while (!(stateOf(restarted, "10.0.0.1") === "Established")) network.run(1);
    expect([restarted.speaker.isRestarting, restarted.speaker.fibs[0].isInSync]).toEqual([
      true,
      true,
    ]);
    network.run(1000);
    expect([restarted.speaker.isRestarting, restarted.routes().size, a.log.length]).toEqual([
      false,
      1,
      3,
    ]);
  });
});

describe("between ASes", () => {
  const chain = (overrides: Parameters<typeof neighbor>[1] = {}) => {
    const network = new Simulation(3);
    const as = (n: number) => ({ remoteAs: n });
    const a = network.add("10.0.0.1", {
      as: 1,
      neighbors: [neighbor("10.0.0.2", as(2))],
      routes: [ownRoute("10.1.0.0/26", { med: 7 })],
    });
    const b = network.add("10.0.0.2", {
      as: 2,
      neighbors: [neighbor("10.0.0.1", as(1)), neighbor("10.0.0.3", { ...as(3), ...overrides })],
    });
    const c = network.add("10.0.0.3", { as: 3, neighbors: [neighbor("10.0.0.2", as(2))] });
    network.run(10_000);
    return { network, a, b, c };
  };

  test("the AS_PATH grows, the next hop is rewritten, and MED is not propagated", () => {
    const { b, c } = chain();
    expect(attributesAt(b, "10.1.0.0/26")).toMatchObject({ asPath: [{ ases: [1] }], med: 7 });
    const received = attributesAt(c, "10.1.0.0/26")!;
    expect([received.asPath, received.med, received.localPref, received.nextHop]).toEqual([
      [{ type: 2, ases: [2, 1] }],
      undefined,
      undefined,
      address("10.0.0.2"),
    ]);
  });

  test("NO_EXPORT routes stay in the AS, and the next hop can be kept", () => {
    const { network, a, c } = chain({ nextHop: "keep" });
    expect(attributesAt(c, "10.1.0.0/26")!.nextHop).toEqual(address("10.0.0.1"));
    network.configure(a, { routes: [ownRoute("10.1.0.0/26", { communities: [0xffffff01] })] });
    network.run(100);
    expect(c.routes().size).toBe(0);
  });

  test("a peer with the wrong AS gets a NOTIFICATION", () => {
    const network = new Simulation(4);
    const a = network.add("10.0.0.1", { neighbors: [neighbor("10.0.0.2", { remoteAs: 9 })] });
    network.add("10.0.0.2", { neighbors: [neighbor("10.0.0.1")] });
    network.run(3000);
    expect(first(a).peer.lastError).toBe("Bad peer AS");
  });
});

test("a reflector sends its clients' routes to all, with ORIGINATOR_ID and CLUSTER_LIST", () => {
  const network = new Simulation(5);
  const reflector = network.add("10.0.0.9", {
    neighbors: [
      neighbor("10.0.0.1", { isReflectorClient: true }),
      neighbor("10.0.0.2", { isReflectorClient: true }),
      neighbor("10.0.0.3"),
      neighbor("10.0.0.4"),
    ],
  });
  const clients = [1, 2, 3, 4].map((n) =>
    network.add(`10.0.0.${n}`, {
      neighbors: [neighbor("10.0.0.9")],
      routes: [ownRoute(`10.${n}.0.0/26`)],
    }),
  );
  network.run(10_000);
  expect(reflector.routes().size).toBe(4);
  // Clients learn all routes. Non-clients only learn those of clients.
  expect(clients.map((c) => c.routes().size)).toEqual([4, 4, 3, 3]);
  expect(attributesAt(clients[1]!, "10.1.0.0/26")).toMatchObject({
    nextHop: address("10.0.0.1"),
    originatorId: 0x0a000001,
    clusterList: [0x0a000009],
    localPref: 100,
  });
});

test("ADD-PATH peers receive all paths", () => {
  const network = new Simulation(6);
  const paths = { addPaths: true };
  const client = { ...paths, isReflectorClient: true };
  network.add("10.0.0.9", { neighbors: [1, 2, 3].map((n) => neighbor(`10.0.0.${n}`, client)) });
  for (const n of [1, 2])
    network.add(`10.0.0.${n}`, {
      neighbors: [neighbor("10.0.0.9", paths)],
      routes: [ownRoute("10.7.0.0/26")],
    });
  const receiver = network.add("10.0.0.3", { neighbors: [neighbor("10.0.0.9", paths)] });
  network.run(10_000);
  const gateways = () => {
    const rib = receiver.speaker.ribs[0];
    return rib
      .selectedPaths(1)
      .map(
        (path) => receiver.speaker.attributes.get(rib.paths.acceptedAttributes[path]!).nextHop[3],
      );
  };
  expect(gateways()).toEqual([1, 2]);
  network.remove(network.nodes.get("10.0.0.1")!);
  network.run(1000);
  expect(gateways()).toEqual([2]);
});

test("filter changes apply without a new session", () => {
  const { network, a, b } = pair();
  const none = new Filter([{ accept: false, operations: [] }]);
  const all = new Filter([]);
  network.configure(a, { neighbors: [neighbor("10.0.0.2", { import: [none, all] })] });
  network.run(100);
  expect([a.routes().size, b.routes().size]).toEqual([1, 2]);
  network.configure(a, { neighbors: [neighbor("10.0.0.2", { export: [none, all] })] });
  network.run(100);
  expect([a.routes().size, b.routes().size, a.log.length]).toEqual([2, 1, 1]);
});

test("capabilities are renegotiated in each session", () => {
  const network = new Simulation(8);
  const a = network.add("10.0.0.1", {
    neighbors: [neighbor("10.0.0.2", { passive: true, addPaths: true })],
  });
  const add = (addPaths: boolean) =>
    network.add("10.0.0.2", { neighbors: [neighbor("10.0.0.1", { addPaths })] });
  const takesPaths = () => first(a).session!.addPathSend.has(0);
  const b = add(true);
  network.run(10_000);
  const before = takesPaths();
  network.remove(b);
  network.run(1000);
  add(false);
  network.run(10_000);
  expect([stateOf(a, "10.0.0.2"), before, takesPaths()]).toEqual(["Established", true, false]);
});

test("exceeding the prefix limit ends the session", () => {
  const network = new Simulation(7);
  const a = network.add("10.0.0.1", { neighbors: [neighbor("10.0.0.2", { maxPrefixes: 3 })] });
  const b = network.add("10.0.0.2", {
    neighbors: [neighbor("10.0.0.1")],
    routes: [1, 2, 3].map((n) => ownRoute(`10.${n}.0.0/26`)),
  });
  network.run(5000);
  expect(a.routes().size).toBe(3);
  network.configure(b, { routes: [1, 2, 3, 4].map((n) => ownRoute(`10.${n}.0.0/26`)) });
  network.run(50);
  expect([a.routes().size, first(b).peer.lastError]).toEqual([
    0,
    "Received: Maximum number of prefixes reached",
  ]);
});

test("a flapping peer is damped", () => {
  const { network, a, b } = pair();
  const { neighbors } = b.config;
  let node = b;
  for (let i = 0; i < 120; i++) {
    network.remove(node);
    network.run(50);
    node = network.add("10.0.0.2", { neighbors, routes: [ownRoute("10.2.0.0/26")] });
    network.run(150);
  }
  expect(a.log.filter((line) => line.includes("session established")).length).toBeLessThan(12);
  // The peer's routes return once its session is stable.
  network.run(60_000);
  expect(a.routes().size).toBe(2);
});

test("garbage only ends the session, and leaks nothing", () => {
  const random = seeded();
  const { network, a, b } = pair({}, seed);
  const [before, prefixes] = [a.speaker.attributes.count, a.speaker.ribs[0].prefixes.count];
  const list = textPrefixes(Array.from({ length: 40 }, (_, i) => `10.9.${i}.0/24`));
  const attributes = {
    origin: 0,
    asPath: [{ type: 2, ases: [9, 8] }],
    nextHop: address("10.0.0.2"),
    communities: [5],
    localPref: 7,
  };
  const [update] = encodeAnnouncements(0, attributes, list, {
    fourOctetAs: true,
    addPathSend: new Set(),
  })!;
  for (let round = 0; round < 500; round++) {
    const wrong = Uint8Array.from(update!);
    for (let i = Math.floor(random() * 3); i >= 0; i--)
      wrong[19 + Math.floor(random() * (wrong.length - 19))] = Math.floor(random() * 256);
    if (stateOf(a, "10.0.0.2") === "Established") network.inject(b, a, wrong);
    network.run(stateOf(a, "10.0.0.2") === "Established" ? 1 : 1000);
  }
  expect(a.log.filter((line) => line.includes("UPDATE: ")).length).toBeLessThan(12);
  network.act(b, () => first(b).restart(shutdownNotification(Cease.administrativeReset)));
  network.run(70_000);
  expect([seed, Object.fromEntries(a.routes())]).toEqual([
    seed,
    { "10.1.0.0/26": "own", "10.2.0.0/26": "10.0.0.2" },
  ]);
  expect([seed, a.speaker.attributes.count, a.speaker.ribs[0].prefixes.count]).toEqual([
    seed,
    before,
    prefixes,
  ]);
});

test("a peer that stops reading is dropped, and can reconnect", () => {
  const { network, a, b } = pair({ holdTime: 0 });
  network.blackhole("10.0.0.1", "10.0.0.2");
  a.isStuck = true;
  network.configure(a, { routes: [ownRoute("10.3.0.0/26")] });
  network.run(470_000);
  expect(stateOf(a, "10.0.0.2")).toBe("Established");
  network.run(15_000);
  expect(a.log.at(-1)).toContain("Send hold timer expired");
  a.isStuck = false;
  network.heal("10.0.0.1", "10.0.0.2");
  network.act(b, () => first(b).restart(shutdownNotification(Cease.administrativeReset)));
  network.run(70_000);
  expect([...b.routes().keys()].sort()).toEqual(["10.2.0.0/26", "10.3.0.0/26"]);
});

test("a peer that sends half a message is dropped when the hold timer expires", () => {
  const { network, a, b } = pair();
  const update = frame(MessageType.update, new Uint8Array(100));
  network.inject(b, a, update.subarray(0, 60));
  network.run(1000);
  expect(stateOf(a, "10.0.0.2")).toBe("Established");
  network.blackhole("10.0.0.1", "10.0.0.2");
  network.run(91_000);
  expect(a.log.at(-1)).toContain("session ended: Hold timer expired");
});

test("a connection is opened only to a neighbor that is still configured, under its current name", () => {
  const connectsAfter = (neighbors: ReturnType<typeof neighbor>[]): string[] => {
    const network = new Simulation(1);
    const { speaker } = network.add("10.0.0.1", {});
    const rest = { routes: [], fibExcludedCidrs: [], clusterId: 0 };
    speaker.configure({ ...rest, neighbors: [neighbor("10.0.0.2")] });
    speaker.configure({ ...rest, neighbors });
    return speaker.takeEffects().flatMap((e) => (e.type === "connect" ? e.neighbor.name : []));
  };
  expect(connectsAfter([])).toEqual([]);
  expect(connectsAfter([neighbor("10.0.0.2", { name: "renamed" })])).toEqual(["renamed"]);
});
