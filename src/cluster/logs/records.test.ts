import { expect, test } from "bun:test";
import { type LogRecord, mergeByTime, parseRecords, tailRecords } from "./records.ts";

const now = new Date(2026, 0, 2, 12);
async function* lines(text: string) {
  yield* text.split("\n");
}
const all = async (of: AsyncIterable<LogRecord>) =>
  (await Array.fromAsync(of)).map(({ text }) => text);

const MAIN = `I0102 10:00:00.000000       1 kubelet] one
E0102 10:00:03.000000       1 kube-apiserver] three err="x"
    at somewhere
I0102 10:00:04.500000       1 kubelet] five`;
const NODE = `I1231 23:59:59.000000       2 kubelet] last year
I0102 10:00:02.000000       2 kubelet] two
I0102 10:00:04.000000       2 runtime] four`;

test("a record has its component, its time in the last year that fits, and the lines that follow", async () => {
  const [first, second] = await Array.fromAsync(parseRecords(lines(MAIN), now));
  expect(first).toEqual({
    component: "kubelet",
    time: new Date(2026, 0, 2, 10).getTime(),
    text: MAIN.split("\n")[0]!,
  });
  expect(second!.text).toBe(MAIN.split("\n").slice(1, 3).join("\n"));
  const [old] = await Array.fromAsync(parseRecords(lines(NODE), now));
  expect(new Date(old!.time).getFullYear()).toBe(2025);
});

test("the logs of several processes are merged by time", async () => {
  const both = () => mergeByTime([MAIN, NODE].map((text) => parseRecords(lines(text), now)));
  const words = (texts: string[]) => texts.map((text) => /\] (last|\w+)/.exec(text)![1]!);
  expect(words(await all(both()))).toEqual(["last", "one", "two", "three", "four", "five"]);
  expect(words(await all(tailRecords(2, both())))).toEqual(["four", "five"]);
  expect(await all(tailRecords(0, both()))).toEqual([]);
});

test("a crash report has the time of the next line, or of the file's last write", async () => {
  const report = "====\npanic: Segmentation fault\n\n  at address 0x0";
  const quiet = `I0102 08:00:00.000000       2 kubelet] idle\n${report}`;
  const log = `${quiet}\nW0102 11:00:00.000000       1 kubun] exited\n${report}`;
  const at = (hour: number): number => new Date(2026, 0, 2, hour).getTime();
  const records = await Array.fromAsync(parseRecords(lines(log), now, at(11) + 5));
  expect(records.map(({ time }) => time)).toEqual([at(8), at(11), at(11), at(11) + 5]);
  expect(records[1]).toMatchObject({ component: "kubelet", text: report });
});
