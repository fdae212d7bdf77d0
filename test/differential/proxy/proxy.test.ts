// Sends the same generated exchanges through kubun's gateway, nginx and Traefik. Where the two
// peers agree, kubun must too.
//
// @needs time
// @peers traefik
import { expect, test } from "bun:test";
import { isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { type Difference, Findings } from "../findings.ts";
import { proxyDifferences } from "./accepted.ts";
import { Backends, type Observation } from "./exchange.ts";
import { type Case, generateCase, generateSites } from "./generate.ts";
import { startKubun, startNginx, startTraefik } from "./proxies.ts";

const cases = Number(process.env.KUBUN_CASES ?? (isExhaustive ? 20_000 : 600));
const CONCURRENCY = 8;

function differencesOf(ours: Observation, nginx: Observation, traefik: Observation): Difference[] {
  const agreed = Object.keys(nginx).filter((path) => nginx[path] === traefik[path]);
  // After another status, everything differs.
  const compared =
    ours.status === nginx.status ? agreed : agreed.filter((path) => path === "status");
  return compared
    .filter((path) => ours[path] !== nginx[path])
    .map((path) => ({ path, ours: ours[path], upstream: nginx[path] }));
}

const isAccepted = ({ traits }: Case, { path, ours, upstream }: Difference): boolean =>
  proxyDifferences.some(({ accepts = [] }) =>
    accepts.some(
      (pattern) =>
        pattern.path.test(path) &&
        pattern.ours.test(String(ours)) &&
        pattern.upstream?.test(String(upstream)) !== false &&
        pattern.combinedWith?.some((trait) => traits.includes(trait)) !== false &&
        pattern.traits.some((trait) => traits.includes(trait)),
    ),
  );

test.skipIf(lacks("nginx", "traefik"))(
  `${cases} exchanges from seed ${seed} go as through nginx and Traefik`,
  async () => {
    const sites = generateSites(seed);
    await using backends = new Backends();
    await backends.start();
    await using kubun = await startKubun(sites, backends.ports);
    await using nginx = startNginx(sites, backends.ports);
    await using traefik = startTraefik(sites, backends.ports);
    const { host, paths } = sites.find((site) => site.paths.length > 0)!;
    const probe: Case = {
      traits: [],
      request: {
        method: "GET",
        target: encodeURI(paths[0]!.path),
        version: "HTTP/1.1",
        headers: [["Host", host.replace("*", "www")]],
        body: "",
      },
      response: { statusLine: "HTTP/1.1 204 Reason", headers: [], body: "" },
    };
    for (const peer of [nginx, traefik])
      await until(
        "the peer serves",
        async () => (await backends.play(peer, probe)).status === "204",
        { productDelay: 200_000 },
      );

    const findings = new Findings();
    const counts = { agreed: 0, accepted: 0 };
    const compare = async (index: number, played: Case) => {
      const [ours, first, second] = await Promise.all([
        backends.play(kubun, played),
        backends.play(nginx, played),
        backends.play(traefik, played),
      ]);
      const all = differencesOf(ours, first, second);
      const differences = all.filter((difference) => !isAccepted(played, difference));
      if (first.status === second.status) counts.agreed++;
      if (all.length > differences.length) counts.accepted++;
      const { method, target, version } = played.request;
      findings.add(
        `case ${index}`,
        [played.traits, method, target.slice(0, 100), version, played.response.statusLine],
        differences,
      );
    };
    const closing = new Map<number, Case>();
    const indexes = Array.from({ length: cases }, (_, i) => i).values();
    await Promise.all(
      Array.from({ length: CONCURRENCY }, async () => {
        for (const index of indexes) {
          const played = generateCase(sites, seed * 1_000_003 + index);
          if (played.response.closes) closing.set(index, played);
          else await compare(index, played);
        }
      }),
    );
    // These run alone, because another request could take the pooled connection that the backend is
    // just closing.
    for (const [index, played] of closing) {
      await compare(index, played);
      await backends.untilClosed();
    }
    console.log(
      `The peers agreed on the status in ${counts.agreed} of ${cases} cases; ${counts.accepted} had an accepted difference`,
    );
    expect(findings.summary()).toEqual([]);
    expect(backends.strays).toEqual([]);
    expect(counts.agreed).toBeGreaterThan(cases / 2);
  },
  3_600_000,
);
