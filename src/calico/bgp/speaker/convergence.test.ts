// @integration
import { expect, test } from "bun:test";
import { seed, seeded } from "../../../testing/seed.ts";
import { type Node, neighbor, ownRoute, Simulation } from "../testing.ts";

const ipOf = (n: number) => `10.0.0.${n + 1}`;
const networkOf = (n: number) => `10.${n + 1}.0.0/26`;

/** Traces a packet to its destination, a dead end, or a loop. */
function follow(network: Simulation, from: Node, prefix: string): string {
  const visited = new Set<string>();
  for (let at = from; ;) {
    if (visited.has(at.ip)) return "loop";
    visited.add(at.ip);
    const next = at.routes().get(prefix);
    if (next === undefined || next === "own") return next ?? "nowhere";
    at = network.nodes.get(next)!;
    if (!at) return "nowhere";
  }
}

/** Returns the nodes that are reachable over working links. */
function reached(
  count: number,
  from: number,
  isLink: (a: number, b: number) => boolean,
): Set<number> {
  const found = new Set([from]);
  for (const a of found) for (let b = 0; b < count; b++) if (isLink(a, b)) found.add(b);
  return found;
}

test("eBGP converges without loops, whichever links fail and recover", () => {
  const random = seeded();
  const COUNT = 7;
  for (let round = 0; round < 3; round++) {
    const network = new Simulation(seed + round);
    const wired = new Set<string>();
    const key = (a: number, b: number) => `${Math.min(a, b)} ${Math.max(a, b)}`;
    // Build a ring with some shortcuts.
    for (let a = 0; a < COUNT; a++) {
      wired.add(key(a, (a + 1) % COUNT));
      if (random() < 0.6) wired.add(key(a, (a + 2 + Math.floor(random() * 3)) % COUNT));
    }
    const nodes = Array.from({ length: COUNT }, (_, a) => {
      const others = Array.from({ length: COUNT }, (_, b) => b).filter(
        (b) => b !== a && wired.has(key(a, b)),
      );
      const neighbors = others.map((b) => neighbor(ipOf(b), { remoteAs: 100 + b, holdTime: 9000 }));
      return network.add(ipOf(a), { as: 100 + a, neighbors, routes: [ownRoute(networkOf(a))] });
    });
    const cut = new Set<string>();
    for (let step = 0; step < 25; step++) {
      const link = [...wired][Math.floor(random() * wired.size)]!;
      const [a, b] = link.split(" ").map((n) => ipOf(Number(n))) as [string, string];
      if (cut.delete(link)) network.heal(a, b);
      else {
        cut.add(link);
        network.cut(a, b);
      }
      network.run(random() * 3000);
    }
    network.run(70_000);
    for (let a = 0; a < COUNT; a++) {
      const reachable = reached(COUNT, a, (x, y) => wired.has(key(x, y)) && !cut.has(key(x, y)));
      for (let b = 0; b < COUNT; b++)
        expect([seed, round, a, b, follow(network, nodes[a]!, networkOf(b))]).toEqual([
          seed,
          round,
          a,
          b,
          reachable.has(b) ? "own" : "nowhere",
        ]);
    }
  }
});

/** Configures node `a` of `count`. The first nodes are the reflectors. */
function configOf(count: number, a: number, reflectors: number) {
  const isReflector = (n: number) => n < reflectors;
  return {
    ...(isReflector(a) ? { clusterId: 1 } : {}),
    neighbors: Array.from({ length: count }, (_, b) => b)
      .filter((b) => b !== a && (reflectors === 0 || isReflector(a) || isReflector(b)))
      .map((b) =>
        neighbor(ipOf(b), {
          restartTime: 120,
          passive: b > a,
          isReflectorClient: isReflector(a) && !isReflector(b),
        }),
      ),
    routes: [ownRoute(networkOf(a))],
  };
}

for (const [what, reflectors] of [
  ["a mesh", 0],
  ["two reflectors and their clients", 2],
] as const)
  test(`${what}, some of which restart or lose their links for a while, end with all routes everywhere`, () => {
    for (let from = seed; from < seed + 20; from++) disturb(from, reflectors);
  });

/** Stops and partitions random nodes, and checks the routes after recovery. */
function disturb(seed: number, reflectors: number): void {
  const random = seeded(seed);
  const COUNT = 8;
  const network = new Simulation(seed);
  for (let a = 0; a < COUNT; a++) network.add(ipOf(a), configOf(COUNT, a, reflectors));
  for (let step = 0; step < 20; step++) {
    const [a, b] = [Math.floor(random() * COUNT), Math.floor(random() * COUNT)];
    if (random() < 0.5) {
      const node = network.nodes.get(ipOf(a))!;
      if (random() < 0.3) network.powerOff(node);
      else network.remove(node);
      network.run(random() * 2000);
      network.add(ipOf(a), configOf(COUNT, a, reflectors), 15_000);
    } else if (a !== b) {
      network.cut(ipOf(a), ipOf(b));
      network.run(random() * 2000);
      network.heal(ipOf(a), ipOf(b));
    }
    network.run(random() * 5000);
  }
  network.run(200_000);
  for (const node of network.nodes.values())
    expect([seed, node.ip, node.routes().size]).toEqual([seed, node.ip, COUNT]);
}
