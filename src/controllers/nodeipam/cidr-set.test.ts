import { expect, test } from "bun:test";
import * as fc from "fast-check";
import {
  formatNetwork,
  type Network,
  nthSubnet,
  overlaps,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { CidrSet } from "./cidr-set.ts";

test("a subnet is free exactly if no held CIDR overlaps it", async () => {
  const range = parseNetwork("10.244.0.0/21");
  const subnets = Array.from({ length: 8 }, (_, i) => nthSubnet(range, 24, i));
  const brought = fc
    .tuple(fc.integer({ min: 22, max: 26 }), fc.nat())
    .map(([prefix, i]) => nthSubnet(range, prefix, i % 2 ** (prefix - range.prefix)));
  const step = fc.oneof(fc.constant("allocate" as const), brought, fc.nat(7));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      const set = new CidrSet(range, 24);
      const held: Network[] = [];
      const isFree = (subnet: Network): boolean => !held.some((each) => overlaps(each, subnet));
      for (const each of steps) {
        if (typeof each === "number") {
          for (const cidr of held.splice(each, 1)) set.release(cidr);
          continue;
        }
        const cidr = each === "allocate" ? set.nextFree() : each;
        if (each === "allocate") expect(cidr ? isFree(cidr) : !subnets.some(isFree)).toBe(true);
        if (!cidr) continue;
        set.occupy(cidr);
        held.push(cidr);
      }
    }),
  );
});

test("subnets are taken in turn, also from an IPv4 CIDR with more than 2^16", () => {
  const set = new CidrSet(parseNetwork("10.0.0.0/8"), 28);
  set.occupy(parseNetwork("10.0.0.0/9"));
  set.occupy(parseNetwork("192.168.0.0/16"));
  const taken = [set.nextFree()!, set.nextFree()!];
  expect(taken.map(formatNetwork)).toEqual(["10.128.0.0/28", "10.128.0.16/28"]);
});
