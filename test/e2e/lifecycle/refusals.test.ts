// Crosses every refusal of a start with every way to start a cluster, and with the releases that may
// have created it. A release has each case in its first way.
//
// @long
// @needs time
// @peers openrc releases
// @reads src/cluster/lifecycle/ src/cluster/plan/ src/cluster/facts/ src/cluster/doctor/ src/cmd/doctor.ts src/migrations/
import { afterAll, beforeAll, describe, setDefaultTimeout, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { nativeBuild } from "../support/native-build.ts";
import { type Case, cases, cautions } from "../support/refusals/cases.ts";
import { isOnlyFlags, runCase, runCaution, runFlagCases } from "../support/refusals/run.ts";
import { wayNames } from "../support/refusals/ways.ts";
import { releaseExecutable, releaseInHistory, usedReleases } from "../support/release.ts";

setDefaultTimeout(600_000);

const needs = ["kubectl", "findmnt", "setpriv", "newuidmap", "slirp4netns", "/etc/subuid"];
const inHistory = await Promise.all(Object.values(usedReleases).map(releaseInHistory));
const native = await nativeBuild();

describe.skipIf(lacks(...containers, ...needs, ...inHistory))("a start", () => {
  let network: TestNetwork;
  beforeAll(async () => {
    network = await TestNetwork.create();
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  const creatorsOf = ({ release, isNew }: Case, isFirstWay: boolean): string[] =>
    release
      ? [release]
      : ["this version", ...(isFirstWay && !isNew ? Object.keys(usedReleases) : [])];
  const programOf = async (creator: string): Promise<readonly string[]> => {
    const commit = usedReleases[creator];
    return commit ? [await releaseExecutable(commit)] : program;
  };

  const rows = Object.entries(cases).flatMap(([check, ofCheck]) =>
    ofCheck.flatMap((each) =>
      (each.isCrossed ? wayNames : each.refuses).flatMap((way) =>
        creatorsOf(each, way === each.refuses[0]).map((creator) => ({ check, each, way, creator })),
      ),
    ),
  );

  for (const { check, each, way, creator } of rows.filter((row) => !isOnlyFlags(row.each)))
    test.skipIf(each.needsNativeBuild === true && lacks(native))(
      `[${check}] [${way}] of ${creator}: ${each.title}`,
      async () => runCase(network, each, way, await programOf(creator)),
    );

  const flagRows = rows.filter((row) => isOnlyFlags(row.each));
  for (const [site, group] of Map.groupBy(flagRows, (row) => `[${row.way}] of ${row.creator}`))
    test(`[flags] ${site}: ${group.length} refused flags`, async () => {
      const { way, creator } = group[0]!;
      const all = group.map((row) => row.each);
      await runFlagCases(network, all, way, await programOf(creator));
    });

  for (const each of cautions)
    for (const way of each.ways)
      test(`[warning] [${way}] of this version: ${each.title}`, () =>
        runCaution(network, each, way));
});
