// Starts both API servers with the same files for authentication, authorization and auditing, and
// compares the responses, and what the webhooks and the audit log receive.
//
// @peers upstream
import { expect, test } from "bun:test";
import { startEtcd } from "../../../src/testing/etcd.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram, upstreamSince } from "../setup.ts";
import { auditFlags, verbs } from "./audit.ts";
import * as authentication from "./authentication.ts";
import * as authorization from "./authorization.ts";
import { differencesBetween } from "./compare.ts";
import { nodeAuthorizer } from "./nodes.ts";
import { Side } from "./side.ts";
import { Site } from "./site.ts";

test.skipIf(lacks(upstreamProgram("kube-apiserver"), upstreamSince("1.34"), "etcd"))(
  "authentication, authorization, their webhooks and the audit log are upstream's",
  async () => {
    await using site = new Site();
    const etcd = site.use(await startEtcd());
    const issuers = await authentication.startIssuers(site);
    const scenarios = [
      authentication.staticTokens,
      authentication.webhookTokens,
      authentication.bootstrapTokens,
      authentication.certificates(site),
      authentication.serviceAccountTokens,
      issuers.idTokens,
      authorization.attributes,
      authorization.decisions,
      authorization.reviews,
      authorization.impersonation,
      authorization.furtherChecks,
      authorization.unusualRules,
      nodeAuthorizer,
      verbs,
    ];
    const observe = async (name: Side["name"]): Promise<Side["observations"]> => {
      const side = new Side(name, site);
      await side.start(etcd.endpoint, {
        ...issuers.flags(side),
        ...authorization.authorizationFlags(side),
        ...auditFlags(side),
        "disable-admission-plugins": "ServiceAccount",
      });
      for (const scenario of scenarios) await scenario(side);
      await side.collectAudit();
      return side.observations;
    };
    const [ours, upstream] = await Promise.all([observe("ours"), observe("upstream")]);
    expect(differencesBetween(ours, upstream)).toEqual([]);
  },
);
