import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  addressBits,
  type Family,
  type Network,
  networkOf,
  parseNetwork,
} from "../../../api/rules/ip.ts";
import { networkText, withoutNestedNetworks } from "./networks.ts";
import { OverlapSuppressor } from "./overlap-suppressor.ts";

/** Few bits vary, so that networks are often nested. */
const network = (family: Family): fc.Arbitrary<Network> =>
  fc
    .tuple(
      fc.integer({ min: 0, max: 15 }),
      fc.constantFrom(0, 1, 2, 3, 4, addressBits(family) - 1, addressBits(family)),
      fc.boolean(),
    )
    .map(([bits, prefix, last]) =>
      networkOf(
        { family, value: (BigInt(bits) << BigInt(addressBits(family) - 4)) | (last ? 1n : 0n) },
        prefix,
      ),
    );

test("the uncovered networks are reported as networks are added and removed", async () => {
  for (const family of ["IPv4", "IPv6"] as const)
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(network(family), fc.boolean(), fc.boolean()), { maxLength: 40 }),
        (steps) => {
          const kept = new OverlapSuppressor(family);
          const present: Network[] = [];
          const known = new Set<string>();
          const verify = () => {
            for (const [text, isIn] of kept.takeChanges()) {
              if (isIn) known.add(text);
              else known.delete(text);
            }
            expect([...known].sort()).toEqual(
              withoutNestedNetworks(present, family).map(networkText).sort(),
            );
          };
          for (const [next, removes, verifies] of steps) {
            if (removes && present.length > 0)
              kept.delete(present.splice(next.prefix % present.length, 1)[0]!);
            else {
              present.push(next);
              kept.add(next);
            }
            if (verifies) verify();
          }
          verify();
          for (const left of present.splice(0)) kept.delete(left);
          verify();
        },
      ),
      { seed: Number(process.env.KUBUN_SEED ?? 1) },
    );
});

test("replacing a member's networks only reports the differences", () => {
  const of = (...texts: string[]) => texts.map(parseNetwork);
  const kept = new OverlapSuppressor("IPv4");
  const [first, second] = [
    of("10.0.0.0/8", "10.1.0.0/16", "10.0.0.0/8", "fd00::/8"),
    of("10.1.0.0/16", "192.0.2.0/24"),
  ];
  kept.replace([], first);
  expect([...kept.takeChanges()]).toEqual([["10.0.0.0/8", true]]);
  kept.replace(first, second);
  expect(Object.fromEntries(kept.takeChanges())).toEqual({
    "10.0.0.0/8": false,
    "10.1.0.0/16": true,
    "192.0.2.0/24": true,
  });
  kept.replace(second, []);
  expect([...kept.takeChanges().values()]).toEqual([false, false]);
});
