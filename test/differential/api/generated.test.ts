// Gives generated CRDs, admission policies, spellings of requests and replies of webhooks to
// kubun's API server and to upstream's.
//
// @needs time
// @peers upstream deno
// @slow-variants web
// @long
// @reads src/api/ proto/

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks, type Need } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { Findings } from "../findings.ts";
import { cases, upstreamProgram, upstreamSince } from "../setup.ts";
import { celRules, convertedResources, customResources } from "./definitions.ts";
import { Random } from "./edits.ts";
import { mutatingPolicies, validatingPolicies } from "./policies.ts";
import { ruleCosts } from "./rule-costs.ts";
import { type Servers, startServers } from "./servers.ts";
import { Session } from "./session.ts";
import { spellings } from "./spellings.ts";
import { strictness } from "./strictness.ts";
import { generatorsNeedingSockets, isWeb } from "./web-server.ts";
import { webhookComparisons } from "./webhook-replies.ts";
import { startWebhookServer, type WebhookServer } from "./webhook-server.ts";

const generators = {
  convertedResources,
  customResources,
  celRules,
  ruleCosts,
  validatingPolicies,
  mutatingPolicies,
  spellings,
  strictness,
};

const needsOf = (name: string): Need[] => [
  ["sockets", !(isWeb && generatorsNeedingSockets.includes(name))],
  ...(name === "mutatingPolicies" ? [upstreamSince("1.34")] : []),
];

/** A case of each generator together is about 100 requests. */
const count = Math.ceil(cases(400, 10_000) / 100);
const CASES_AT_ONCE = 10;

describe.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "kubun and kube-apiserver answer alike for",
  () => {
    let servers: Servers;
    let webhook: WebhookServer;
    let compared = 0;

    beforeAll(async () => {
      webhook = startWebhookServer();
      servers = await startServers({ hasPolicies: true, webhook: isWeb ? undefined : webhook });
    });

    afterAll(async () => {
      console.log(`Compared ${compared} requests with ${servers.versions.upstream}, seed ${seed}.`);
      await servers[Symbol.asyncDispose]();
      await webhook[Symbol.asyncDispose]();
    });

    for (const [name, comparison] of Object.entries(webhookComparisons))
      test.skipIf(lacks(["sockets", !isWeb]))(
        `a webhook's replies to ${name}`,
        async () => {
          const session = new Session(servers, name.replaceAll(" ", "-"));
          const differences = await comparison(session, webhook);
          compared += session.compared;
          expect(differences.join("\n")).toBe("");
        },
        300_000,
      );

    // The conversion webhook runs in this process. Beside the other cases it answers so late that
    // upstream's requests time out.
    for (const [name, generator] of Object.entries(generators))
      test.concurrentIf(generator !== convertedResources).skipIf(lacks(...needsOf(name)))(
        name,
        async () => {
          const findings = new Findings();
          // `KUBUN_SEED=N KUBUN_CASES=1` repeats case N.
          const queue = Array.from({ length: count }, (_, i) => seed + i).values();
          const work = async (): Promise<void> => {
            for (const own of queue) {
              const session = new Session(servers, `${name.toLowerCase()}${own}`);
              await generator(session, new Random(seeded(Bun.hash.crc32(`${name} ${own}`))));
              compared += session.compared;
              findings.add(
                `${name} ${own}`,
                session.requests,
                session.differences.map((one) => ({ ...one, path: `${one.aspect} ${one.field}` })),
              );
            }
          };
          await Promise.all(Array.from({ length: CASES_AT_ONCE }, work));
          expect(findings.summary()).toEqual([]);
        },
        300_000 + 20_000 * count,
      );
  },
);
