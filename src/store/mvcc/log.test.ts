import { expect, test } from "bun:test";
import { EventLog } from "./log.ts";
import type { Event } from "./types.ts";

const eventOf = (modRevision: number): Event => ({ type: "put", kv: { modRevision } }) as Event;

/** Every hundredth revision has two events. */
const eventsAt = (revision: number): Event[] =>
  Array.from({ length: revision % 100 === 0 ? 2 : 1 }, () => eventOf(revision));

test.each([1, 4095, 4096, 4097, 8192, 9000])(
  "keeps the events from the trimmed revision on, with %d revisions in each round",
  (count) => {
    const log = new EventLog(7);
    for (const kept of [0, 1, count, 0]) {
      for (let i = 0; i < count; i++) log.push(eventsAt(log.nextRevision));
      const first = log.nextRevision - kept;
      log.trim(kept === 0 ? Number.POSITIVE_INFINITY : first);
      expect(log.firstRevision).toBe(first);
      const visited: Event[] = [];
      for (let r = 0; r <= log.nextRevision; r++) log.visit(r, (event) => visited.push(event));
      expect(visited).toEqual(Array.from({ length: kept }, (_, i) => eventsAt(first + i)).flat());
    }
    expect(log.nextRevision).toBe(7 + 4 * count);
  },
);
