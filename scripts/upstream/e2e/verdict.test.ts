import { expect, test } from "bun:test";
import {
  type Circumstances,
  type Exception,
  judge,
  type SpecReport,
  summary,
  type Verdict,
} from "./verdict.ts";

const spec = (name: string, State: string, Message?: string): SpecReport => ({
  LeafNodeType: "It",
  ContainerHierarchyTexts: ["[sig-node]"],
  LeafNodeText: name,
  State,
  ...(Message && { Failure: { Message } }),
});

const exceptions: Exception[] = [
  { outcome: "fails", spec: /node\] dummy/, message: /Unknown device/, reason: "No dummy device." },
  { outcome: "skips", message: /no scheduler pod/, cluster: "up", reason: "It is no pod." },
];

/** Judges one passing spec and these, all of which were selected. */
function judged(specs: SpecReport[], circumstances: Partial<Circumstances> = {}): Verdict {
  const selected = 1 + specs.filter(({ LeafNodeType }) => LeafNodeType === "It").length;
  const SpecReports = [spec("works", "passed"), spec("not selected", "skipped"), ...specs];
  return judge({ PreRunStats: { SpecsThatWillRun: selected }, SpecReports }, exceptions, {
    cluster: "up",
    allowsNoExceptions: false,
    isSample: false,
    ...circumstances,
  });
}

const dummy = spec("dummy", "failed", "Unknown device type");
const noScheduler = spec("metrics", "skipped", "no scheduler pod");
const cutOff = spec("slow", "timedout", "A suite timeout occurred");

test("a result with an exception is counted, and is no problem", () => {
  expect(summary(judged([dummy, noScheduler, noScheduler]))).toBe(
    [
      "Exceptions:",
      "    1 fails: No dummy device.",
      "    2 skips: It is no pod.",
      "",
      "1 of 4 specs passed, 0 did not run, and 0 results are not explained",
    ].join("\n"),
  );
});

test.each<[string, SpecReport, Partial<Circumstances>]>([
  ["an excepted spec that fails for another reason", spec("dummy", "failed", "timeout"), {}],
  ["another spec with an excepted message", spec("other", "failed", "Unknown device"), {}],
  ["a failure with the message of an excepted skip", spec("m", "failed", "no scheduler pod"), {}],
  ["a skip without an exception", spec("other", "skipped", "needs a cloud"), {}],
  ["an exception of the other kind of cluster", noScheduler, { cluster: "kind" }],
  ["any exception in conformance", dummy, { allowsNoExceptions: true }],
  ["a panic", spec("other", "panicked"), {}],
  ["a spec's own timeout", spec("slow", "timedout", "A spec timeout occurred"), { isSample: true }],
  ["a failed setup", { ...spec("", "failed", "no nodes"), LeafNodeType: "BeforeSuite" }, {}],
  ["a spec whose turn never came", spec("late", "skipped"), {}],
  ["a spec that the clock cut off", cutOff, {}],
])("%s is a problem", (_, report, circumstances) => {
  expect(judged([report], circumstances).problems).toHaveLength(1);
});

test("a sample may leave specs out, and says how many", () => {
  const verdict = judged([spec("late", "skipped"), cutOff], { isSample: true });
  expect(verdict).toMatchObject({ passed: 1, notRun: 2, problems: [] });
});

test("a run without a passing spec is a problem", () => {
  const report = { PreRunStats: { SpecsThatWillRun: 0 }, SpecReports: [] };
  const circumstances = { cluster: "up", allowsNoExceptions: false, isSample: true } as const;
  expect(judge(report, exceptions, circumstances).problems).toEqual(["No spec passed"]);
});
