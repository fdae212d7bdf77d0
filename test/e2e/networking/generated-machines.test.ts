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
const AT_ONCE = CASES > 20 ? 10 : 3;

describe.skipIf(lacks(...containers, "kubectl", "iptables"))("a cluster", () => {
  const totals = { machines: 0, compared: 0, "wrongly open": 0, "wrongly closed": 0 };
  const running = new Set<Promise<unknown>>();
  afterAll(() => console.log(JSON.stringify(totals)));

  for (let index = 0; index < CASES; index++)
    test.concurrent(
      `on machine ${seed + index} opens what the manual says, and nothing else`,
      async () => {
        const machine = generateMachine(seed + index);
        while (running.size >= AT_ONCE) await Promise.race(running);
        const tried = tryMachine(machine);
        const ended: Promise<unknown> = Promise.allSettled([tried]).then(() =>
          running.delete(ended),
        );
        running.add(ended);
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
