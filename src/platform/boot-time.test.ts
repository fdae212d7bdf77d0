// @needs linux
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { bootTime } from "./boot-time.ts";

test("bootTime matches the machine's uptime, and is monotonic", () => {
  const uptime = () => Number(readFileSync("/proc/uptime", "utf8").split(" ")[0]) * 1000;
  const before = uptime();
  let last = bootTime();
  // /proc/uptime counts hundredths of a second.
  expect(last).toBeGreaterThanOrEqual(before - 10);
  for (let i = 0; i < 1000; i++) {
    const now = bootTime();
    expect(now).toBeGreaterThanOrEqual(last);
    last = now;
  }
  expect(last).toBeLessThanOrEqual(uptime() + 10);
});
