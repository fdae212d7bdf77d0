import { expect, test } from "bun:test";
import { localTime, parseTime } from "./time.ts";

const now = new Date(2026, 4, 4, 15, 0).getTime();

test.each([
  ["10m", now - 600_000],
  ["1d1h30m", now - 25.5 * 3_600_000],
  ["14:30", new Date(2026, 4, 4, 14, 30).getTime()],
  ["2026-05-01", new Date(2026, 4, 1).getTime()],
  ["2026-05-01 08:00:05", new Date(2026, 4, 1, 8, 0, 5).getTime()],
  ["2026-05-01T08:00:05.250+02:00", Date.UTC(2026, 4, 1, 6, 0, 5, 250)],
  ["2026-05-01T08:00:05.250999999Z", Date.UTC(2026, 4, 1, 8, 0, 5, 250)],
  [localTime(now + 1), now + 1],
])("%s is a time", (text, time) => expect(parseTime(text, now)).toBe(time));

test.each(["", "10", "yesterday", "25:00", "2026-02-30", "2026-13-01", "-5m"])(
  "%j is refused",
  (text) => {
    expect(() => parseTime(text, now)).toThrow("must be a duration");
  },
);
