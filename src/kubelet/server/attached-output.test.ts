import { expect, test } from "bun:test";
import type { LogLine } from "../cri/log-format.ts";
import { AttachedOutput } from "./attached-output.ts";

const line = (text: string, partial = false): LogLine => ({
  time: "",
  stream: "stdout",
  partial,
  content: Buffer.from(text),
});
const bytes = (text: string) => Buffer.from(text);

test("a line's newline is sent with the output that follows it", () => {
  const output = new AttachedOutput();
  expect(
    [
      output.appendLogLine(line("a")),
      output.appendLogLine(line("b", true)),
      output.appendLogLine(line("c")),
    ].map(String),
  ).toEqual(["a", "\nb", "c"]);
  expect([
    output.hasPendingNewline,
    String(output.takePendingNewline()),
    String(output.takePendingNewline()),
  ]).toEqual([true, "\n", ""]);
});

test("the attach stream shows whether the last line had a newline", () => {
  const cases: [seen: string[], log: LogLine[], ended: boolean | undefined, behind: boolean][] = [
    [[], [line("a")], undefined, false],
    [["a\n"], [line("a")], true, false],
    [["a"], [line("a")], false, false],
    [["\n"], [line("a")], true, false],
    [["a\nb"], [line("a"), line("b")], false, false],
    [["a\nb"], [line("a")], undefined, true],
    [["a"], [], undefined, true],
    [["a"], [line("a"), line("b")], undefined, true],
    [["b", "\n"], [line("a"), line("b", true), line("")], true, false],
    [["b"], [line("a"), line("b", true), line("")], false, false],
    [["x".repeat(1000)], [line("x".repeat(1000))], false, false],
    [["x".repeat(999), "x\n"], [line("x".repeat(1000))], true, false],
  ];
  for (const [seen, log, ended, behind] of cases) {
    const output = new AttachedOutput();
    for (const l of log) output.appendLogLine(l);
    for (const s of seen) output.recordAttachOutput(bytes(s));
    const what = `${JSON.stringify(seen)} of ${log.map((l) => l.content)}`.slice(0, 60);
    expect([what, output.endsWithNewline, output.isLogBehind]).toEqual([what, ended, behind]);
  }
});
