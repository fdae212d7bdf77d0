import { expect, test } from "bun:test";
import { setImmediate as turn } from "node:timers/promises";
import { SimulatedClock } from "../platform/time/clock.ts";
import { InFlightLimiter, STALL_TIMEOUT } from "./request-window.ts";

test("a burst of requests is held back while responses arrive, and released once they stop", async () => {
  const clock = new SimulatedClock();
  const window = new InFlightLimiter(2, clock);
  const sent: (() => void)[] = [];
  const send = (): void =>
    void window.run(() => new Promise<void>((respond) => sent.push(respond)));
  for (let i = 0; i < 10; i++) send();
  for (let i = 0; i < 3; i++) {
    await clock.advance(STALL_TIMEOUT - 1);
    sent[i]!();
    await turn();
    expect(sent).toHaveLength(3 + i);
  }
  await clock.advance(STALL_TIMEOUT);
  send();
  await turn();
  expect(sent).toHaveLength(11);
});
