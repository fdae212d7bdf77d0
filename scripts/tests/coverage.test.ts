import { expect, test } from "bun:test";
import { coverageTable, formatLcov, mergeLcov } from "./coverage.ts";

test("a line is covered if any process ran it, and test code is left out", () => {
  const coverage = mergeLcov([
    "SF:src/dns/zone.ts\nDA:1,0\nDA:2,0\nDA:3,0\nend_of_record\nSF:src/dns/testing.ts\nDA:1,1\nend_of_record\n",
    "SF:src/dns/zone.ts\nDA:1,4\nDA:3,0\nend_of_record\n",
  ]);
  expect(formatLcov(coverage)).toBe("SF:src/dns/zone.ts\nDA:1,4\nDA:3,0\nend_of_record\n");
  expect(coverageTable(coverage)).toEqual([" 50.0% of     2 lines  src/dns"]);
});
