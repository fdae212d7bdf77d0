import { expect, test } from "bun:test";
import { parseLogLines } from "./log-format.ts";
import { LineJoiner } from "./log-lines.ts";

test("an unfinished line keeps no view of the blocks that it was read from", () => {
  const joiner = new LineJoiner();
  for (let i = 0; i < 1000; i++) {
    const block = Buffer.from(`t${i} stdout P .\nt${i} stderr F ${"x".repeat(60_000)}\n`);
    expect(joiner.push(parseLogLines(block))).toMatchObject([{ stream: "stderr" }]);
    block.fill(0);
  }
  const [line] = joiner.push(parseLogLines(Buffer.from("last stdout F done\n")));
  expect(line).toMatchObject({ time: "last", partial: false });
  expect(line!.content.toString()).toBe(`${".".repeat(1000)}done`);
});
