import { expect, test } from "bun:test";
import { mapArguments, parseRanges } from "./id-map.ts";

test("a user's ranges are found by name and by UID, and follow the user's own ID without gaps", () => {
  const ranges = parseRanges(
    "joe:100000:65536\njo:165536:1000\n# jo:1:1\n1000:300000:65536\njo:5:0\n",
    ["jo", "1000"],
  );
  expect(mapArguments(1000, ranges)).toEqual([0, 1000, 1, 1, 165_536, 1000, 1001, 300_000, 65_536]);
});
