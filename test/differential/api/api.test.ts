// Plays the same random requests to kubun's API server and to upstream's, and compares the
// responses and watch events.
//
// @needs time
// @peers upstream deno
// @slow-variants web

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { inventories, roles } from "../../../scripts/upstream/inventories.ts";
import type { FlowSchema } from "../../../src/api/gen/flowcontrol/v1.ts";
import type { Table } from "../../../src/api/gen/meta/v1.ts";
import { parseKubernetesVersion } from "../../../src/api/version.ts";
import { AUTOUPDATE } from "../../../src/apiserver/fairness/defaults.ts";
import { apiContract } from "../../../src/apiserver/testing/contract.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import { missingMetrics, printCoverage, Scrape } from "../monitoring/scrape.ts";
import { cases, upstreamProgram, upstreamSince } from "../setup.ts";
import type { Client } from "./client.ts";
import { combinations } from "./combinations.ts";
import { creatableKinds } from "./discovery.ts";
import { Random } from "./edits.ts";
import { type Finding, Player, signatureOf } from "./player.ts";
import { samples } from "./samples.ts";
import { describeScript, randomScript } from "./script.ts";
import { type Servers, startServers } from "./servers.ts";
import { sweep } from "./sweep.ts";
import { targetOf } from "./targets.ts";

const starts = Object.keys(samples).flatMap((kind) =>
  targetOf(kind).samples.map((_, sample) => ({ kind, sample })),
);
const count = cases(800, 10_000);
const SCRIPTS_AT_ONCE = 20;

/** A Binding is created through its pod. The rules of a user are a list in no defined order. */
const withoutSample = ["authorization.k8s.io/v1/SelfSubjectRulesReview", "v1/Binding"];

/** The roles of upstream to which kubun adds rules. */
const widerRoles = [
  // kubun allocates the addresses of load balancers as IPAddress objects.
  "clusterroles/system:controller:service-controller",
  // kubun's controllers share this identity.
  "clusterroles/system:kube-controller-manager",
];
/** The types of a Job's alpha scheduling fields have their names of 1.38 in every version. */
const withStableTypeNames = (line: string): string =>
  line
    .replace(/^scheduling\.v1alpha\d/, "scheduling.v1")
    .replace(/\bTopologyConstraint/, "Workload$&");

const objectOfLine = (line: string): string => line.split(": ")[0]!;

const report = ({ script, difference }: Finding): string =>
  [
    `KUBUN_SEED=${seed}: ${script.kind}, sample ${script.sample}: ${difference.aspect} ${difference.field}`,
    ...describeScript(script).map((step) => `  ${step}`),
    `kubun:    ${difference.ours}`,
    `upstream: ${difference.upstream}`,
  ].join("\n");

/** The names and specs of those that the server maintains. */
async function builtInFlowControl(client: Client, plural: string): Promise<[string, object][]> {
  const { items } = await client.get<{ items: FlowSchema[] }>(
    `/apis/flowcontrol.apiserver.k8s.io/v1/${plural}`,
  );
  return items
    .filter(({ metadata }) => metadata.annotations?.[AUTOUPDATE])
    .map(({ metadata, spec }) => [metadata.name!, spec]);
}

describe.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "kubun and kube-apiserver",
  () => {
    let servers: Servers;
    let player: Player;
    let ours: string[];
    let theirs: string[];
    let compared = 0;
    /** How many scripts showed each difference, by its signature. */
    const found = new Map<string, number>();

    beforeAll(async () => {
      servers = await startServers();
      player = new Player(servers);
      // Upstream lists a custom resource some time after it serves it.
      await until(
        "both versions of the custom resource",
        async () =>
          (await creatableKinds(servers.both[1])).filter((kind) => kind.endsWith("/Widget"))
            .length === 2,
      );
      [ours, theirs] = await Promise.all([
        creatableKinds(servers.both[0]),
        creatableKinds(servers.both[1]),
      ]);
    });

    afterAll(async () => {
      console.log(
        `Compared ${compared} requests with ${servers.versions.upstream}, seed ${seed}: ${found.size} distinct differences.`,
      );
      for (const [signature, count] of found) console.log(`${count} x ${signature}`);
      await servers[Symbol.asyncDispose]();
    });

    const linesOf = async (of: (client: Client) => Promise<string[]>, side: 0 | 1) =>
      new Set((await of(servers.both[side])).map(withStableTypeNames));

    test("can create the same kinds, and each has a sample", () => {
      expect(ours).toEqual(theirs);
      expect(theirs.filter((name) => !(name in samples))).toEqual(withoutSample);
    });

    test("have the same discovery, OpenAPI schemas and feature gates", async () => {
      for (const { of } of inventories.filter(({ ignoresExtras }) => !ignoresExtras)) {
        // Upstream publishes a custom resource's schema some time after it lists the resource.
        await eventually(async () => {
          const [a, b] = [await linesOf(of, 0), await linesOf(of, 1)];
          expect([...a.symmetricDifference(b)]).toEqual([]);
        });
      }
    });

    test("have the same bootstrap roles and bindings", async () => {
      // Upstream creates them after it starts to serve.
      await eventually(async () => {
        const ourLines = new Set(await roles(servers.both[0]));
        const upstreamLines = new Set(await roles(servers.both[1]));
        const upstreamNames = new Set([...upstreamLines].map(objectOfLine));
        const widened = [...ourLines.difference(upstreamLines)]
          .map(objectOfLine)
          .filter((name) => upstreamNames.has(name));
        expect([...upstreamLines.difference(ourLines)]).toEqual([]);
        expect([...new Set(widened)].sort()).toEqual(widerRoles);
      });
    });

    test("print FlowSchemas in the order of their precedence", async () => {
      const path = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
      const accept = "application/json;as=Table;g=meta.k8s.io;v=v1";
      const namesOn = async (client: Client): Promise<unknown[]> =>
        (await client.get<Table>(path, { accept })).rows.map(({ cells }) => cells[0]);
      await eventually(async () =>
        expect(await namesOn(servers.both[0])).toEqual(await namesOn(servers.both[1])),
      );
    });

    test("have the same FlowSchemas and priority levels", async () => {
      for (const plural of ["flowschemas", "prioritylevelconfigurations"])
        await eventually(async () => {
          const [a, b] = await Promise.all(
            servers.both.map((client) => builtInFlowControl(client, plural)),
          );
          expect(a).toEqual(b!);
        });
    });

    test("have the same metrics", async () => {
      const { both } = servers;
      // A deprecated API, a watch, and a write that admission sees.
      const requests = [
        { method: "GET", path: "/api/v1/componentstatuses" },
        { method: "GET", path: "/api/v1/namespaces?watch=1&timeoutSeconds=1" },
        {
          method: "POST",
          path: "/api/v1/namespaces?dryRun=All",
          body: { metadata: { name: "m" } },
        },
      ];
      const [ours, theirs] = await Promise.all(
        both.map(async (client) => {
          for (const request of requests) await client.send(request);
          return new Scrape((await client.send({ method: "GET", path: "/metrics" })).text);
        }),
      );
      printCoverage("kube-apiserver", ours!, theirs!);
      expect(missingMetrics("kube-apiserver", ours!, theirs!)).toEqual([]);
      // The test turns off upstream's count of objects.
      expect(ours!.sum("apiserver_storage_objects", { resource: "namespaces" })).toBeGreaterThan(0);
      const dryRuns = { resource: "namespaces", dry_run: "All" };
      expect(ours!.sum("apiserver_request_total", dryRuns)).toBe(1);
      for (const [name, labels] of [
        ["apiserver_request_total", dryRuns],
        ["apiserver_request_duration_seconds_count", dryRuns],
        ["apiserver_requested_deprecated_apis", { resource: "componentstatuses" }],
      ] as const)
        expect(ours!.values(name, labels)).toEqual(theirs!.values(name, labels));
    });

    // The contract has rules and kinds that came with 1.34.
    describe.skipIf(lacks(upstreamSince("1.34")))(
      "kube-apiserver passes the tests of kubun's API server",
      () => apiContract(() => servers.upstream),
    );

    test.skipIf(lacks(exhaustive))(
      "answer alike for a usual value, a wrong one and none in every field",
      async () => {
        const scripts = sweep(Object.keys(samples).filter((kind) => theirs.includes(kind)));
        const reports: string[] = [];
        const work = async (): Promise<void> => {
          for (const script of scripts) {
            const { finding } = await player.play(script);
            if (finding) reports.push(report(finding));
          }
        };
        await Promise.all(Array.from({ length: SCRIPTS_AT_ONCE }, work));
        expect(reports).toEqual([]);
      },
      1_800_000,
    );

    test("answer alike for particular values and pairs of fields", async () => {
      const played = await Promise.all(combinations.map((script) => player.play(script)));
      expect(played.flatMap(({ finding }) => (finding ? [report(finding)] : []))).toEqual([]);
    });

    // An access review sees the bindings of other scripts, which each server's cache gets at its
    // own time.
    for (const { kind, sample } of starts)
      test.concurrentIf(!kind.endsWith("AccessReview"))(
        `answer alike for ${kind}, sample ${sample}`,
        async () => {
          if (!theirs.includes(kind)) return;
          const requestsPerSample =
            count / starts.filter((start) => theirs.includes(start.kind)).length;
          const random = new Random(seeded(seed + Bun.hash.crc32(`${kind} ${sample}`)));
          // A server that emulates an older version still knows the fields of its own.
          const emulated =
            servers.versions.flags.length > 0
              ? parseKubernetesVersion(servers.versions.kubun)
              : undefined;
          const reports: string[] = [];
          for (let requests = 0; requests < requestsPerSample;) {
            const { steps, finding } = await player.play(
              randomScript(kind, sample, random, emulated),
            );
            requests += steps;
            compared += steps;
            if (!finding) continue;
            const signature = signatureOf(finding);
            found.set(signature, (found.get(signature) ?? 0) + 1);
            if (found.get(signature)! > 1) continue;
            reports.push(signature);
            // A long run shows each difference as soon as it has found it.
            console.log(report(await player.shrink(finding)));
          }
          expect(reports).toEqual([]);
        },
        300_000 + (3_000 * count) / starts.length,
      );
  },
);
