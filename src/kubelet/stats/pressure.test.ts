import { expect, test } from "bun:test";
import { parseStalls } from "./pressure.ts";

test("a pressure file is read, also without the line that older kernels lack", () => {
  const some = "some avg10=1.50 avg60=0.25 avg300=0.00 total=123456\n";
  expect(parseStalls(`${some}full avg10=0.10 avg60=0.00 avg300=9.99 total=7\n`)).toEqual({
    some: { avg10: 1.5, avg60: 0.25, avg300: 0, total: 123_456 },
    full: { avg10: 0.1, avg60: 0, avg300: 9.99, total: 7 },
  });
  expect(parseStalls(some).full).toEqual({ avg10: 0, avg60: 0, avg300: 0, total: 0 });
});
