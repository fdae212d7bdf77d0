// @needs linux
import { expect, test } from "bun:test";
import { mustRun } from "../process.ts";

test("libc's offset from UTC follows daylight saving time", async () => {
  const script = `
    import { utcOffsetAt } from ${JSON.stringify(import.meta.resolve("./time-zone.ts"))};
    console.log([0, 6].map((month) => utcOffsetAt(Date.UTC(2026, month)) / 3_600_000).join());`;
  // Newfoundland's time as a POSIX rule, which needs no time zone file.
  const env = { ...process.env, TZ: "NST3:30NDT,M3.2.0,M11.1.0" };
  expect(await mustRun([process.execPath, "-e", script], { env })).toBe("-3.5,-2.5\n");
});
