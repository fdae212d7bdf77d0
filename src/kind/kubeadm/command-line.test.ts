import { expect, test } from "bun:test";
import { Arguments, parseCommandLine } from "./command-line.ts";

test("a flag's value follows an equals sign or a space", () => {
  const words = ["--a=b=c", "-conf", "/etc/Corefile", "--profiling", "--score", "-1", "--empty="];
  expect(parseCommandLine(words)).toEqual([
    "a=b=c",
    "conf=/etc/Corefile",
    "profiling",
    "score=-1",
    "empty=",
  ]);
  expect(() => parseCommandLine(["--a=b", "c"])).toThrow('unexpected argument "c"');
});

test("the last value of a flag counts, and a taken flag is gone", () => {
  const args = new Arguments(["v=1", "port=x", "other", "v=2"]);
  expect(args.takeInteger("v")).toBe(2);
  expect(() => args.takeInteger("port")).toThrow('invalid value "x" for flag --port');
  expect(args.rest).toEqual(["other"]);
});
