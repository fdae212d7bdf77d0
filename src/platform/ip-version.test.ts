import { test } from "bun:test";
import { isIP as nodeIsIP } from "node:net";
import * as fc from "fast-check";
import { rounds } from "../testing/seed.ts";
import { isIP } from "./ip-version.ts";

test("isIP agrees with node:net on addresses with and without a mistake", async () => {
  const address = fc.oneof(fc.ipV4(), fc.ipV4Extended(), fc.ipV6());
  const insertion = fc.constantFrom(
    "",
    ".",
    ":",
    "::",
    "0",
    "F",
    "g",
    " ",
    "\n",
    "%",
    "%eth0",
    "]",
    "/8",
  );
  const property = fc.property(address, insertion, fc.nat(45), (original, inserted, position) => {
    const text = original.slice(0, position) + inserted + original.slice(position);
    return isIP(text) === nodeIsIP(text);
  });
  await fc.assert(property, { numRuns: rounds(2000) });
});
