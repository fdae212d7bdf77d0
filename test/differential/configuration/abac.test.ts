// Compares the decisions and rules of the ABAC authorizer, for each combination of a policy's fields.
//
// @long
// @peers upstream
// @reads src/apiserver/auth/abac/mod.ts src/apiserver/auth/modes.ts
import { expect, test } from "bun:test";
import { startEtcd } from "../../../src/testing/etcd.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram, upstreamSince } from "../setup.ts";
import { differencesBetween } from "./compare.ts";
import { Side } from "./side.ts";
import { Site } from "./site.ts";

const REVIEWS = "/apis/authorization.k8s.io/v1";

const combinations = (choices: Readonly<Record<string, readonly unknown[]>>): object[] =>
  Object.entries(choices).reduce<object[]>(
    (all, [field, values]) =>
      all.flatMap((one) => [undefined, ...values].map((value) => ({ ...one, [field]: value }))),
    [{}],
  );
const versioned = (spec: object): object => ({
  apiVersion: "abac.authorization.kubernetes.io/v1beta1",
  kind: "Policy",
  spec,
});

const shared = { readonly: [true], namespace: ["*", "team"], resource: ["*", "pods"] };
const specs = [
  ...combinations({ ...shared, apiGroup: ["*"] }),
  ...combinations({ readonly: [true], nonResourcePath: ["*", "/logs", "/logs/*"] }),
];
/** Line N is for the user uN. */
const policies = [
  ...specs.map((spec, i) => versioned({ ...spec, user: `u${i}` })),
  ...combinations(shared).map((spec, i) => ({ ...spec, user: `u${specs.length + i}` })),
];
const common = [
  versioned({ user: "*", apiGroup: "*", resource: "selfsubjectrulesreviews" }),
  versioned({ user: "u0", group: "other", nonResourcePath: "*" }),
  versioned({ nonResourcePath: "*" }),
];

const requests: readonly object[] = [
  ...[
    { verb: "list", resource: "pods", namespace: "team" },
    { verb: "create", resource: "pods", subresource: "exec", namespace: "team" },
    { verb: "watch", resource: "pods" },
    { verb: "get", group: "batch", resource: "jobs", namespace: "other" },
  ].map((resourceAttributes) => ({ resourceAttributes })),
  { nonResourceAttributes: { verb: "get", path: "/logs" } },
  { nonResourceAttributes: { verb: "post", path: "/logs/a" } },
];

async function review(side: Side, user: string, policy: object): Promise<void> {
  const decisions: object[] = [];
  for (const request of requests) {
    const spec = { ...request, user, groups: ["system:authenticated"] };
    decisions.push((await side.create(`${REVIEWS}/subjectaccessreviews`, { spec })).status);
  }
  const { code, body } = await side.send({
    path: `${REVIEWS}/selfsubjectrulesreviews`,
    headers: { "impersonate-user": user },
    body: { spec: { namespace: "team" } },
  });
  side.observe(JSON.stringify(policy), { decisions, code, rules: body.status });
}

test.skipIf(lacks(upstreamProgram("kube-apiserver"), upstreamSince("1.34"), "etcd"))(
  "ABAC policies mean the same as upstream",
  async () => {
    await using site = new Site();
    const etcd = site.use(await startEtcd());
    const observe = async (name: Side["name"]): Promise<Side["observations"]> => {
      const side = new Side(name, site);
      const lines = [...policies, ...common].map((policy) => JSON.stringify(policy));
      await side.start(etcd.endpoint, {
        "authorization-mode": "ABAC",
        "authorization-policy-file": lines.join("\n"),
      });
      for (const [i, policy] of policies.entries()) await review(side, `u${i}`, policy);
      return side.observations;
    };
    const [ours, upstream] = await Promise.all([observe("ours"), observe("upstream")]);
    expect(differencesBetween(ours, upstream)).toEqual([]);
  },
);
