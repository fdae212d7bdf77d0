// What authorizers are asked, and what they decide.
import { types } from "../../../src/apiserver/testing/raw-requests.ts";
import { until } from "../../../src/testing/until.ts";
import { whoAmI } from "./authentication.ts";
import type { Probe, Scenario, Side } from "./side.ts";
import { configOf, type Flags } from "./site.ts";
import { tokenOf } from "./webhooks.ts";

const REVIEWS = "/apis/authorization.k8s.io/v1";
const RBAC = "/apis/rbac.authorization.k8s.io/v1";
const TEAM = "/api/v1/namespaces/team";
const MAPS = `${TEAM}/configmaps`;
const WATCH = "watch=1&timeoutSeconds=1";

/** Each is the condition of a webhook that has no opinion, for members of the group "watched". */
const conditions = {
  "no-subresource": "request.resourceAttributes.subresource == ''",
  "cluster-wide": "request.resourceAttributes.namespace == '' && request.uid == ''",
  "core-collection": "request.resourceAttributes.group + request.resourceAttributes.name == ''",
  "no-extra": "request.extra.size() == 0 && has(request.nonResourceAttributes)",
  labels: "request.resourceAttributes.labelSelector.requirements.exists(r, r.values == [])",
  fields: "has(request.resourceAttributes.fieldSelector)",
};

export function authorizationFlags({ webhooks }: Side): Flags {
  const webhook = (name: string, expression: string, more?: object): object => ({
    type: "Webhook",
    name,
    webhook: {
      timeout: "30s",
      cacheAuthorizedRequests: false,
      cacheUnauthorizedRequests: false,
      subjectAccessReviewVersion: "v1",
      matchConditionSubjectAccessReviewVersion: "v1",
      failurePolicy: "NoOpinion",
      connectionInfo: { type: "KubeConfigFile", kubeConfigFile: webhooks.kubeconfig(name) },
      matchConditions: [{ expression }],
      ...more,
    },
  });
  const authorizers = [
    ...Object.entries(conditions).map(([name, expression]) =>
      webhook(name, `'watched' in request.groups && ${expression}`),
    ),
    webhook("decide-strictly", "'strict' in request.groups", {
      failurePolicy: "Deny",
      subjectAccessReviewVersion: "v1beta1",
    }),
    webhook("decide", "'asked' in request.groups"),
    { type: "Node", name: "node" },
    { type: "RBAC", name: "rbac" },
  ];
  return { "authorization-config": configOf("AuthorizationConfiguration", { authorizers }) };
}

const labels = (selector: string): string => `labelSelector=${encodeURIComponent(selector)}`;

const targets: readonly string[] = [
  `GET ${MAPS}`,
  `GET ${MAPS}/`,
  `HEAD ${MAPS}/a`,
  `OPTIONS ${MAPS}`,
  `GET ${MAPS}?${labels("z,a=b,!c,d notin (e),f>1,g!=h")}`,
  `GET ${MAPS}?${labels("a in (")}&fieldSelector=metadata.name=a`,
  `GET ${MAPS}?${labels("a=b")}&${labels("c=d")}`,
  `GET ${MAPS}?fieldSelector=metadata.namespace!=b,metadata.name==a`,
  `GET ${MAPS}?fieldSelector=metadata.name=..`,
  `GET ${MAPS}?fieldSelector=broken`,
  `GET ${MAPS}?fieldSelector=metadata.name=a&limit=many`,
  `GET ${MAPS}?${WATCH}&${labels("a")}&fieldSelector=metadata.name=a`,
  `GET ${MAPS}/a?${labels("a")}&watch=1`,
  `GET /api/v1/watch/namespaces/team/configmaps?${labels("a")}&fieldSelector=metadata.name=a`,
  `DELETE ${MAPS}?${labels("a")}&fieldSelector=metadata.name=a`,
  `DELETE ${MAPS}/a`,
  `POST ${MAPS}`,
  `POST ${MAPS}/a`,
  `PUT ${MAPS}`,
  `PATCH ${MAPS}/a`,
  `GET ${MAPS}/a%3Cb%3E&`,
  `GET ${MAPS}/a/b/c`,
  `GET ${TEAM}`,
  `PUT ${TEAM}/finalize`,
  "GET /api/v1/namespaces",
  "GET /api/v1/namespaces?fieldSelector=metadata.name=team",
  `GET ${TEAM}/pods/a/log`,
  `GET ${TEAM}/pods/a/exec`,
  `PUT ${TEAM}/services/https:a:80/proxy/b/c`,
  "GET /api/v1/nodes/a/proxy/metrics",
  "GET /api/v1/proxy/nodes/a/b",
  `GET ${TEAM}/nodes`,
  `GET ${TEAM}/unknowns?${labels("a")}`,
  "GET /apis/example.com/v1/unknowns/a",
  "PUT /apis/apps/v1/namespaces/team/deployments/a/scale",
  "GET /apis/apps/v9/deployments",
  "GET /apis/unknown/v1",
  "GET /metrics",
  "POST /unknown/%3Cb%3E",
];

export const attributes: Scenario = async (side) => {
  await side.create("/api/v1/namespaces", { metadata: { name: "team" } });
  for (const target of targets) {
    const [method, path] = target.split(" ") as [string, string];
    await side.ask(`denied ${target}`, { method, path, as: tokenOf("denied", "asked", "watched") });
  }
};

export const decisions: Scenario = async (side) => {
  for (const group of ["asked", "strict"])
    for (const user of ["allowed", "denied", "undecided", "confused", "failing"]) {
      const as = tokenOf(user, group);
      const name = `${user} in ${group}`;
      await side.ask(`${name} gets`, { path: `${MAPS}/none`, as });
      await side.ask(`${name} does what RBAC allows`, { ...whoAmI, as });
      await side.ask(`${name} impersonates`, {
        ...whoAmI,
        as,
        headers: { "impersonate-user": "a" },
      });
      await side.ask(`${name} is reviewed`, {
        path: `${REVIEWS}/subjectaccessreviews`,
        body: { spec: { user, groups: [group], resourceAttributes: { verb: "get" } } },
      });
    }
};

export const reviews: Scenario = async (side) => {
  const requirements = [
    { key: "b", operator: "In", values: ["y", "x"] },
    { key: "a", operator: "NotIn", values: ["x"] },
    { key: "c", operator: "Exists" },
    { key: "d", operator: "Newer" },
  ];
  const selectors = [{ rawSelector: "b=c,a!=d" }, { rawSelector: "(" }, { requirements }];
  const specs = [
    { nonResourceAttributes: {} },
    { resourceAttributes: {}, uid: "1", extra: { a: ["b"] } },
    ...selectors.map((labelSelector) => ({ resourceAttributes: { labelSelector } })),
    ...selectors.map((fieldSelector) => ({ resourceAttributes: { fieldSelector } })),
  ];
  for (const [i, spec] of specs.entries())
    await side.ask(`SubjectAccessReview ${i}`, {
      path: `${REVIEWS}/subjectaccessreviews`,
      body: { spec: { groups: ["asked", "watched"], ...spec } },
    });
  const users = { user: tokenOf("jane"), node: tokenOf("system:node:a", "system:nodes") };
  for (const [name, as] of Object.entries({ ...users, admin: undefined })) {
    const { body } = await side.send({
      path: `${REVIEWS}/selfsubjectrulesreviews`,
      body: { spec: { namespace: "team" } },
      as,
    });
    // Upstream lists its bindings in any order.
    for (const key of ["resourceRules", "nonResourceRules"])
      body.status[key] = body.status[key]
        .map((rule: object) => JSON.stringify(Object.entries(rule).sort()))
        .sort();
    side.observe(`rules of ${name}`, body.status);
  }
};

export const impersonation: Scenario = async (side) => {
  const account = "system:serviceaccount:team:robot";
  const variants: readonly Record<string, string | string[]>[] = [
    { user: "jane" },
    { user: "jane", group: ["b", "a", "b"], uid: "1", "extra-acme.io%2fscope": ["c", "d"] },
    { user: "jane", group: "system:unauthenticated" },
    { user: "jane", group: "denied", uid: "denied" },
    { user: "jane", "extra-scope": "denied" },
    { user: "system:anonymous" },
    { user: account },
    { user: account, group: "a" },
    { user: "system:serviceaccount:team:Robot" },
    { user: "system:node:a" },
    { user: "denied" },
    { group: "a" },
  ];
  for (const variant of variants) {
    const pairs = Object.entries(variant).map(([name, value]) => [`impersonate-${name}`, value]);
    await side.ask(`impersonating ${JSON.stringify(variant)}`, {
      ...whoAmI,
      as: tokenOf("allowed", "asked"),
      headers: Object.fromEntries(pairs),
    });
  }
};

/** Requests whose handlers ask the authorizers again. */
export const furtherChecks: Scenario = async (side) => {
  const roles = `${RBAC}/namespaces/team/roles`;
  const bindings = `${RBAC}/namespaces/team/rolebindings`;
  const roleRef = (kind: string, name: string): object => ({
    apiGroup: "rbac.authorization.k8s.io",
    kind,
    name,
  });
  const subjects = [{ kind: "User", name: "editor" }];
  const resources = ["roles", "rolebindings", "configmaps", "leases"];
  const rules = [{ verbs: ["create", "update", "patch"], apiGroups: ["*"], resources }];
  await side.create(roles, { metadata: { name: "editor" }, rules });
  for (const name of ["missing", "editor"])
    await side.create(bindings, { metadata: { name }, roleRef: roleRef("Role", name), subjects });
  const as = tokenOf("editor", "asked");
  const map = { path: MAPS, body: { metadata: { name: "first" } }, as };
  await until("the binding", async () => (await side.send(map)).code === 201);
  const more = [{ verbs: ["get", "create"], apiGroups: [""], resources: ["pods", "configmaps"] }];
  const binding = (kind: string, name: string): Probe => ({
    path: bindings,
    body: { metadata: { name: `to-${name}` }, roleRef: roleRef(kind, name), subjects },
  });
  const lease = "/apis/coordination.k8s.io/v1/namespaces/team/leases";
  const probes: Record<string, Probe> = {
    "lacks a permission": { path: `${MAPS}/a` },
    "creates a role": { path: roles, body: { metadata: { name: "same" }, rules } },
    "creates a wider role": { path: roles, body: { metadata: { name: "wide" }, rules: more } },
    "widens a role": {
      method: "PATCH",
      path: `${roles}/same`,
      type: types.merge,
      body: { rules: more },
    },
    "binds a missing role": binding("Role", "none"),
    "binds cluster-admin": binding("ClusterRole", "cluster-admin"),
    "creates by an update": {
      method: "PUT",
      path: `${lease}/a`,
      body: { metadata: { name: "a" } },
    },
  };
  for (const name of ["b", "denied"])
    probes[`applies ${name}`] = {
      method: "PATCH",
      path: `${MAPS}/${name}?fieldManager=test`,
      type: types.apply,
      body: { apiVersion: "v1", kind: "ConfigMap", metadata: { name } },
    };
  // Last, because either binding could then be the reason for a decision.
  probes["binds a role"] = binding("Role", "same");
  for (const [name, probe] of Object.entries(probes))
    await side.ask(`an editor ${name}`, { ...probe, as });
  const { body } = await side.send({
    path: `${REVIEWS}/selfsubjectrulesreviews`,
    body: { spec: { namespace: "team" } },
    as,
  });
  side.observe("rules with a missing role", { error: body.status.evaluationError });
};

export const unusualRules: Scenario = async (side) => {
  const metadata = { name: "unusual" };
  const rules = [
    { verbs: ["list"], apiGroups: [""], resources: ["secrets"], resourceNames: [""] },
    { verbs: ["get"], apiGroups: ["*"], resources: ["*/scale", "pods/*"] },
    { verbs: ["get"], nonResourceURLs: ["/a**", "/b/*/c"] },
  ];
  await side.create(`${RBAC}/clusterroles`, { metadata, rules });
  await side.create(`${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "unusual" },
    subjects: [{ kind: "User", name: "unusual" }],
  });
  const isAllowed = async (attributes: object): Promise<boolean> => {
    const spec = { user: "unusual", ...attributes };
    return (await side.create(`${REVIEWS}/subjectaccessreviews`, { spec })).status.allowed;
  };
  const scale = { verb: "get", resource: "a", subresource: "scale" };
  await until("the binding", () => isAllowed({ resourceAttributes: scale }));
  const requests = [
    { resourceAttributes: { verb: "list", resource: "secrets" } },
    { resourceAttributes: { verb: "list", resource: "secrets", name: "a" } },
    { resourceAttributes: { verb: "get", resource: "pods", subresource: "log" } },
    ...["/ab", "/b/x/c"].map((path) => ({ nonResourceAttributes: { verb: "get", path } })),
  ];
  for (const request of requests)
    side.observe(JSON.stringify(request), { allowed: await isAllowed(request) });
};
