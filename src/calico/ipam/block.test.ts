import { expect, test } from "bun:test";
import { formatAddress, parseNetwork } from "../../api/rules/ip.ts";
import { allocationsOf, freeAddresses, newBlock } from "./block.ts";

const block = newBlock(parseNetwork("10.0.0.4/30"), { affinity: "host:n1", now: 0 });

test("a block hands out no address beyond its CIDR, whatever its list of free ones says", () => {
  const free = freeAddresses({ ...block, unallocated: [-1, 0, 3, 4] }, []);
  expect(free.map(formatAddress)).toEqual(["10.0.0.4", "10.0.0.7"]);
});

test("an allocation counts only within the CIDR, and until it is released", () => {
  const attributes = [{ handle_id: "pod" }, { releasedAt: "2026-01-01T00:00:00Z" }];
  const found = allocationsOf({ ...block, attributes, allocations: [0, null, 1, 0, 0] });
  expect(found.map(({ address }) => formatAddress(address))).toEqual(["10.0.0.4", "10.0.0.7"]);
});
