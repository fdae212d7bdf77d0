// Starts clusters on generated machines, and compares real connections with the manual's table of
// who reaches what. KUBUN_SEED is the first machine, and KUBUN_CASES their number.
//
// @needs time
// @reads docs/reference/networking.md src/network/
import { afterAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { generateMachine } from "../support/machines/generate.ts";
import { tryMachine } from "../support/machines/site.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 6);
const TIMEOUT = 4 * 3_600_000;
/** A machine mostly waits. */
const AT_ONCE = 6;

describe.skipIf(lacks(...containers, "kubectl", "iptables"))("a cluster", () => {
  const totals = { machines: 0, compared: 0, "wrongly open": 0, "wrongly closed": 0 };
  const lanes: Promise<unknown>[] = Array.from({ length: AT_ONCE }, () => Promise.resolve());
  afterAll(() => console.log(JSON.stringify(totals)));

  for (let index = 0; index < CASES; index++)
    test.concurrent(
      `on machine ${seed + index} opens what the manual says, and nothing else`,
      async () => {
        const machine = generateMachine(seed + index);
        const lane = index % AT_ONCE;
        const tried = lanes[lane]!.then(() => tryMachine(machine));
        lanes[lane] = Promise.allSettled([tried]);
        const { faults, compared } = await tried;
        totals.machines++;
        totals.compared += compared;
        for (const { error } of faults) totals[error]++;
        const lines = faults.map((f) => `${f.error} after ${f.after}: ${f.connection}`);
        expect(lines, JSON.stringify(machine)).toEqual([]);
        expect(compared).toBeGreaterThan(5);
      },
      TIMEOUT,
    );
});
