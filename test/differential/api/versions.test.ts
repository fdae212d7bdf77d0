// Writes each kind through each version that kubun's API server and upstream's serve, with every
// beta version on.
//
// @needs time
// @peers upstream
// @long
// @reads src/api/ src/apiserver/kinds/ proto/

import { expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { Findings } from "../findings.ts";
import { cases, upstreamProgram } from "../setup.ts";
import { Random } from "./edits.ts";
import { stringifyExact } from "./exact-json.ts";
import { startServers } from "./servers.ts";
import { Session } from "./session.ts";
import { nameOf, servedVersions, writeThroughEach } from "./versions.ts";

const count = cases(20, 300);

/** The comparison of scripts writes the kinds with one version far more often. */
const ROUNDS_OF_ONE_VERSION = 1;

test.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "an object reads alike in every version, whichever wrote it",
  async () => {
    await using servers = await startServers({ hasBetas: true });
    const families = await servedVersions(new Session(servers, "discovery"));
    const findings = new Findings();
    const unwritten = new Set(families.flat().map(nameOf));
    for (const versions of families) {
      const { kind } = versions[0]!;
      const rounds = versions.length > 1 ? count : ROUNDS_OF_ONE_VERSION;
      const isLeft = (): boolean => versions.some((one) => unwritten.has(nameOf(one)));
      // `KUBUN_SEED=N KUBUN_CASES=1` begins with case N. Some edits make an object invalid, so go on until each version took one.
      for (let i = 0; i < rounds || (isLeft() && i < rounds + 20); i++) {
        const session = new Session(servers, `case${seed + i}`);
        const random = new Random(seeded(Bun.hash.crc32(`${kind} ${seed + i}`)));
        for (const name of await writeThroughEach(session, versions, random))
          unwritten.delete(name);
        findings.add(
          `${kind} ${seed + i}`,
          stringifyExact(session.requests),
          session.differences.map((one) => ({ ...one, path: `${one.aspect} ${one.field}` })),
        );
      }
    }
    expect(findings.summary()).toEqual([]);
    expect([...unwritten]).toEqual([]);
    expect(families.flat().map(nameOf)).toContain("resource.k8s.io/v1beta2/ResourceClaim");
  },
  300_000 + 5_000 * count,
);
