import { expect, test } from "bun:test";
import { corruptBytes } from "../../testing/damaged.ts";
import { rounds, seeded } from "../../testing/seed.ts";
import { parseLogLines } from "./log-format.ts";

const log = Buffer.from(
  "2026-01-02T03:04:05.000000006+00:00 stdout F one\n2026-01-02T03:04:05Z stderr P tw\n2026-01-02T03:04:05Z stderr F o\n\n",
);
const shown = (data: Buffer) =>
  [...parseLogLines(data)].map((l) => `${l.time} ${l.stream} ${l.partial} ${l.content}`);

test("lines are parsed with their tags, and a trailing fragment is skipped", () => {
  const lines = [
    "2026-01-02T03:04:05.000000006Z stdout false one",
    "2026-01-02T03:04:05Z stderr true tw",
    "2026-01-02T03:04:05Z stderr false o",
  ];
  expect(shown(log)).toEqual(lines);
  expect(shown(log.subarray(0, -3))).toEqual(lines.slice(0, 2));
});

test("malformed lines are skipped", () => {
  const random = seeded();
  for (let round = rounds(3000); round > 0; round--) {
    const lines = [...parseLogLines(Buffer.from(corruptBytes(log, random)))];
    for (const { stream } of lines) expect(["stdout", "stderr"]).toContain(stream);
  }
});
