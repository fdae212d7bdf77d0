// Crosses every refusal of a start with every way to start a cluster, and with the releases that may
// have created it. A release has each case in its first way.
//
// @long
// @needs time
// @peers openrc releases
// @reads src/cluster/lifecycle/ src/cluster/doctor/ src/cmd/doctor.ts src/migrations/
import { afterAll, beforeAll, describe, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { type Case, cases } from "../support/refusals/cases.ts";
import { runCase } from "../support/refusals/run.ts";
import { wayNames } from "../support/refusals/ways.ts";
import { releaseExecutable, releaseInHistory, usedReleases } from "../support/release.ts";

const needs = ["kubectl", "findmnt", "setpriv", "newuidmap", "slirp4netns", "/etc/subuid"];
const inHistory = await Promise.all(Object.values(usedReleases).map(releaseInHistory));

describe.skipIf(lacks(...containers, ...needs, ...inHistory))("a start", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  const creatorsOf = ({ release }: Case, isFirstWay: boolean): string[] =>
    release ? [release] : ["this version", ...(isFirstWay ? Object.keys(usedReleases) : [])];

  for (const [check, ofCheck] of Object.entries(cases))
    for (const each of ofCheck)
      for (const way of each.isCrossed ? wayNames : each.refuses)
        for (const creator of creatorsOf(each, way === each.refuses[0]))
          test(`[${check}] [${way}] of ${creator}: ${each.title}`, async () => {
            const commit = usedReleases[creator];
            await runCase(network, each, way, commit ? [await releaseExecutable(commit)] : program);
          }, 600_000);
});
