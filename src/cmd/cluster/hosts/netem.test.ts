import { expect, test } from "bun:test";
import { parseFlags } from "../../model/flags.ts";
import netem from "./netem.ts";

const parse = (flags: string) => parseFlags(netem, ["vm-2", ...flags.split(" ")]).values;

test.each([
  ["--delay 100ms --jitter 1.5ms", { delay: 100, jitter: 1.5 }],
  ["--loss 5%", { loss: 5 }],
  ["--loss 0.1", { loss: 0.1 }],
  ["--rate 10mbit", { rate: 10_000_000 }],
  ["--rate 1.5Gbit", { rate: 1_500_000_000 }],
  ["--rate 64kbit", { rate: 64_000 }],
])("hosts netem %s", (flags, values) => {
  expect(parse(flags)).toMatchObject(values);
});

test.each([
  ["--loss 101%", 'must be a percentage, such as "5%" or "0.1%"'],
  ["--loss -1", "must be a percentage"],
  ["--rate 10", 'must be a rate of 1kbit or more, such as "10mbit"'],
  ["--rate 10mbps", "must be a rate of 1kbit or more"],
  ["--rate 999bit", "must be a rate of 1kbit or more"],
  ["--delay 100", 'must be a duration such as "500ms"'],
])("hosts netem %s is refused", (flags, words) => {
  expect(() => parse(flags)).toThrow(words);
});
