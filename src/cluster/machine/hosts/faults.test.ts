import { expect, test } from "bun:test";
import {
  describeFaults,
  type Faults,
  faultChains,
  formatRate,
  hasNoFaults,
  noFaults,
  partition,
  qdiscCommands,
  withoutHost,
  withShaping,
} from "./faults.ts";

const names = (host: number) => ["one", "two", "three", "four"][host]!;
const descriptions = (faults: Faults) =>
  [0, 1, 2, 3].map((host) => describeFaults(faults, host, names).join("; "));
const rules = (faults: Faults) =>
  Object.fromEntries(
    faultChains(faults, (host) => `kn${host}`).chains.flatMap((c) =>
      c.rules.length > 0 ? [[c.name, c.rules]] : [],
    ),
  );

test("a partition drops packets between its groups, but not within them", () => {
  const faults = partition(noFaults, [0, 1], [2, 3], false);
  expect(descriptions(faults)).toEqual([
    "cut off from three, four",
    "cut off from three, four",
    "cut off from one, two",
    "cut off from one, two",
  ]);
  expect(rules(faults)).toEqual({
    "between-hosts": [
      'iifname "kn1" oifname "kn2" drop',
      'iifname "kn1" oifname "kn3" drop',
      'iifname "kn2" oifname "kn1" drop',
      'iifname "kn3" oifname "kn1" drop',
    ],
    "to-machine": ['iifname "kn2" drop', 'iifname "kn3" drop'],
    "from-machine": ['oifname "kn2" drop', 'oifname "kn3" drop'],
  });
  expect(partition(faults, [3], [0], true)).toEqual(faults);
});

test("a one-way partition is reported on both sides, and the reverse one completes it", () => {
  const faults = partition(noFaults, [1], [2], true);
  expect(descriptions(faults)).toEqual(["", "can't send to three", "hears nothing of two", ""]);
  expect(descriptions(partition(faults, [2], [1], true))).toEqual([
    "",
    "cut off from three",
    "cut off from two",
    "",
  ]);
});

test("new shaping replaces a host's previous shaping, and is removed with the host", () => {
  const before = withShaping(partition(noFaults, [1], [2], false), [0, 1], {
    loss: 12.5,
    delay: 100,
    jitter: 10,
  });
  const faults = withShaping(before, [1], { loss: 0.1, rate: 1_500_000 });
  expect(descriptions(faults)).toEqual([
    "delay 100ms 10ms; loss 12.5%",
    "cut off from three; loss 0.1%; rate 1.5mbit",
    "cut off from two",
    "",
  ]);
  expect(rules(faults)).toMatchObject({
    "from-hosts": ['iifname "kn1" meta random < 4294967 drop'],
    "from-machine": ["meta random < 536870912 drop"],
  });
  expect(descriptions(withoutHost(faults, 1))).toEqual([
    "delay 100ms 10ms; loss 12.5%",
    "",
    "",
    "",
  ]);
  expect(hasNoFaults(withoutHost(withoutHost(faults, 1), 0))).toBe(true);
});

test("packet loss can be total or very small", () => {
  const lost = (loss: number) => rules(withShaping(noFaults, [1], { loss }))["from-hosts"];
  expect([100, 99.9999, 0.0001].map(lost)).toEqual([
    ['iifname "kn1" drop'],
    ['iifname "kn1" meta random < 4294963001 drop'],
    ['iifname "kn1" meta random < 4294 drop'],
  ]);
});

test.each([
  [{}, []],
  [{ loss: 5 }, []],
  [{ rate: 10_000_000 }, ["qdisc add dev eth0 root tbf rate 10000000bit burst 32000 latency 50ms"]],
  [{ delay: 50, jitter: 5 }, ["qdisc add dev eth0 root netem limit 1000000 delay 50ms 5ms"]],
  [
    { delay: 50, rate: 1000 },
    ["qdisc add dev eth0 root netem limit 1000000 delay 50ms rate 1000bit"],
  ],
])("%p is implemented by the qdiscs %p", (shaping, commands) => {
  expect(qdiscCommands("eth0", shaping)).toEqual(commands);
});

test("rates are formatted as tc does", () => {
  expect([1000, 1_500_000, 10_000_000, 2_000_000_000, 1_234_567].map(formatRate)).toEqual([
    "1kbit",
    "1.5mbit",
    "10mbit",
    "2gbit",
    "1234.567kbit",
  ]);
});
