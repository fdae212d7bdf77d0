// Plays the matrix of states, methods, subresources, identities, callers and envelopes to kubun's
// API server and to upstream's.
//
// @needs time
// @peers upstream

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { cases, upstreamProgram } from "../setup.ts";
import { Random } from "./edits.ts";
import {
  type Case,
  createCallers,
  describeCase,
  emptyNamespaceCases,
  methodCases,
  playCase,
  type Route,
  randomCase,
  routesOf,
} from "./matrix.ts";
import { type Servers, startServers } from "./servers.ts";

const count = cases(600, 10_000);
const CASES_AT_ONCE = 20;

describe.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "kubun and kube-apiserver answer alike for",
  () => {
    let servers: Servers;
    let routes: Route[];

    beforeAll(async () => {
      servers = await startServers();
      const asLastCaller = await createCallers(servers);
      for (const client of servers.both)
        await until("the callers", async () => (await client.send(asLastCaller)).code === 200);
      await until("both versions of the custom resource", async () => {
        routes = await routesOf(servers.both[1]);
        const widgets = routes.filter(({ target }) => target.kind === "Widget");
        return new Set(widgets.map(({ target }) => target.apiVersion)).size === 2;
      });
    });

    afterAll(() => servers[Symbol.asyncDispose]());

    /** One report for each case that differs. */
    async function play(prefix: string, all: readonly Case[]): Promise<string[]> {
      const reports: string[] = [];
      const queue = all.entries();
      const work = async (): Promise<void> => {
        for (const [i, one] of queue) {
          const [first] = await playCase(servers, one, `${prefix}-${i}`);
          if (!first) continue;
          const outcomes = `kubun: ${first.ours}\n  upstream: ${first.upstream}`;
          reports.push(`${describeCase(one)}\n  ${first.aspect} ${first.field}\n  ${outcomes}`);
        }
      };
      await Promise.all(Array.from({ length: CASES_AT_ONCE }, work));
      console.log(`Compared ${all.length} cases, seed ${seed}: ${reports.length} differ.`);
      for (const report of reports) console.log(report);
      return reports;
    }

    test("every method on every subresource", async () => {
      expect(await play("method", methodCases(routes))).toHaveLength(0);
    }, 300_000);

    test("an empty namespace in the path", async () => {
      expect(await play("empty", emptyNamespaceCases(routes))).toHaveLength(0);
    }, 300_000);

    test(
      "random states, identities, callers and envelopes",
      async () => {
        const random = new Random(seeded(seed));
        const all = Array.from({ length: count }, () => randomCase(routes, random));
        expect(await play("random", all)).toHaveLength(0);
      },
      300_000 + 100 * count,
    );
  },
);
