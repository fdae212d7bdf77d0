import { expect, test } from "bun:test";
import { filterMetrics } from "./filter.ts";

const text = `# HELP a A.
# TYPE a histogram
a_bucket{verb="GET",le="1"} 1
a_bucket{verb="PUT",le="1"} 2
a_bucket{verb="x\\",y=\\"",le="1"} 4
# HELP b B.
# TYPE b gauge
b{verb="PUT"} 1
`;

test("a disabled family is left out with all its series", () => {
  expect(filterMetrics(text, { disabled: new Set(["a"]), allowedValues: new Map() })).toBe(
    text.slice(text.indexOf("# HELP b")),
  );
});

test("series with unexpected label values are added up, in their family only", () => {
  const allowedValues = new Map([["a", new Map([["verb", new Set(["GET"])]])]]);
  expect(filterMetrics(text, { disabled: new Set(), allowedValues }).match(/^[ab].*/gm)).toEqual([
    'a_bucket{verb="GET",le="1"} 1',
    'a_bucket{verb="unexpected",le="1"} 6',
    'b{verb="PUT"} 1',
  ]);
});
