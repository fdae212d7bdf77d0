import { expect, test } from "bun:test";
import * as fc from "fast-check";
import * as L from "../../../wasm/overlay/layout.ts";
import { addressBits, contains, type Family, type Network, networkOf } from "../../api/rules/ip.ts";
import { loadKernel } from "./kernel.ts";
import { createKernelTwin } from "./kernel-twin.ts";
import { OverlayMemory } from "./memory.ts";

const HOPS = 300;

/** Generates similar networks, so that many are nested. */
const networksOf = (family: Family): fc.Arbitrary<Network[]> => {
  const width = addressBits(family);
  const value = fc.oneof(
    fc.bigInt(0n, 1023n),
    fc.bigInt(0n, 2n ** BigInt(width) - 1n),
    fc.constantFrom(2n ** BigInt(width) - 1n),
  );
  const prefix = fc.oneof(
    fc.integer({ min: width - 10, max: width }),
    fc.integer({ min: 0, max: width }),
  );
  return fc.array(
    fc.tuple(value, prefix).map(([v, p]) => networkOf({ family, value: v }, p)),
    { maxLength: 40 },
  );
};

for (const family of ["IPv4", "IPv6"] as const)
  test(`${family} lookups use the longest matching prefix`, async () => {
    const memory = new OverlayMemory();
    const lookups = [loadKernel(memory.memory), createKernelTwin(memory.memory)].map(
      (k) => (table: number, address: bigint) =>
        family === "IPv4"
          ? k.lookup4(table, Number(address))
          : k.lookup6(table, address >> 64n, address & (2n ** 64n - 1n)),
    );
    const name = new Uint8Array(16);
    await fc.assert(
      fc.property(
        networksOf(family),
        fc.array(fc.bigInt(0n, 1100n), { maxLength: 20 }),
        async (networks, others) => {
          const routes = networks.map((network, i) => ({ network, hop: i % HOPS }));
          await memory.setRoutes(routes, Array<Uint8Array>(HOPS).fill(name));
          const table = new Int32Array(memory.memory.buffer)[L.TABLE / 4]!;
          const edges = networks.flatMap(({ base, prefix }) => {
            const end = base + 2n ** BigInt(addressBits(family) - prefix);
            return [base - 1n, base, end - 1n, end];
          });
          for (const value of [0n, ...others, ...edges]) {
            if (value < 0n || value >= 2n ** BigInt(addressBits(family))) continue;
            const containing = routes.filter(({ network }) => contains(network, { family, value }));
            const longest = Math.max(...containing.map((r) => r.network.prefix));
            const wanted = containing.findLast((r) => r.network.prefix === longest)?.hop ?? -1;
            expect([value, ...lookups.map((lookup) => lookup(table, value))]).toEqual([
              value,
              wanted,
              wanted,
            ]);
          }
        },
      ),
      { numRuns: 150 },
    );
  });
