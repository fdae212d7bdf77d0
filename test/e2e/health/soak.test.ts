// Two minutes of `npm run soak`, which with their beginning and end take about four.
//
// @needs all-cpus
// @slow-peers releases
import { test } from "bun:test";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { soak } from "../../soak/soak.ts";

test.skipIf(lacks(exhaustive))(
  "a cluster of three control planes and three nodes keeps its word while it is harmed",
  async () => {
    await soak({ minutes: 2, seed, log: (line) => console.log(line) });
  },
  900_000,
);
