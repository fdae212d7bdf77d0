// Two different commands on one cluster: the races that were once found, and a seeded sample of
// all-pairs.test.ts. KUBUN_PROGRAM selects another executable.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { commands } from "../../../src/cmd/table.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import {
  firstLines,
  type LineName,
  lines,
  PAIR_TIMEOUT,
  PairHost,
  pairNeeds,
  secondLinesFor,
} from "../support/pairs.ts";

const SAMPLES = Number(process.env.KUBUN_CASES ?? 3);

test("every command that takes the cluster's lock is in the pairs", () => {
  const locking = commands.filter(({ lock = "none" }) => lock !== "none").map(({ name }) => name);
  // These need an init system, which interrupted.test.ts has.
  const covered = new Set([
    ...Object.values(lines).map(({ command }) => command),
    "install",
    "uninstall",
  ]);
  expect([...covered].sort()).toEqual(locking.sort());
});

describe.skipIf(lacks(...pairNeeds))(`two commands take turns (seed ${seed})`, () => {
  let host: PairHost;
  beforeAll(async () => {
    host = await PairHost.create();
  }, PAIR_TIMEOUT);
  afterAll(() => host?.[Symbol.asyncDispose]());

  test.each<[string, LineName, RegExp, LineName]>([
    ["up waits while down removes the network", "down", /^vfork/, "start"],
    ["up waits for a restore", "restore", /^mkdir.*\/pki/, "start"],
  ])(
    "%s",
    async (_, first, where, second) => {
      const step = (await host.stepsOf(first)).findLast(({ text }) => where.test(text))!;
      await host.play({ first, step, second });
    },
    PAIR_TIMEOUT,
  );

  // Only a cluster with pods has its kubelet stopped first, through a socket.
  const stoppingKubelet = { call: "connect", nth: 1, text: "" };
  test.each([false, true])(
    "up follows a down --purge that stops the pods (killed: %p)",
    (isKilled) =>
      host.play({ first: "purge", step: stoppingKubelet, second: "start", hasPod: true, isKilled }),
    PAIR_TIMEOUT,
  );

  const random = seeded(seed);
  const pick = <T>(items: readonly T[], share: number): T =>
    items[Math.floor(share * items.length)]!;
  for (let i = 0; i < SAMPLES; i++) {
    const first = pick(firstLines, random());
    const second = pick(secondLinesFor(first), random());
    const moment = random();
    const isKilled = random() < 0.25;
    test(
      `${first}${isKilled ? ", which is killed," : ""} and ${second}`,
      async () => {
        const step = pick(await host.stepsOf(first), moment);
        await host.play({ first, step, second, isKilled });
      },
      PAIR_TIMEOUT,
    );
  }
});
