import { expect, test } from "bun:test";
import {
  compile,
  evaluateMatchConditions,
  variablesOf,
} from "../../apiserver/admission/model/expressions.ts";
import { builtin, collection } from "../resources.ts";
import { isInWritePath } from "./layout.ts";
import { manifestsOf } from "./manifests.ts";
import {
  type Any,
  KEPT,
  objectOf,
  operatorOf,
  pools,
  sites,
  unversioned,
  V1,
  V2,
} from "./testing/sites.ts";

const pods = builtin("v1/Pod");
const foreign = collection("example.com", "v1", "sites", "Site");
const hook = () => {};
const validating = (of: object, parts = {}): Any => operatorOf(of, { validate: hook, ...parts });

const itemsOf = (operators: Any, options = {}): Any[] =>
  manifestsOf(operators, { name: "team", namespace: "ops", image: "team:1", ...options }).items;

const itemOf = (kind: string, operators: Any, options = {}): Any =>
  itemsOf(operators, options).find((item) => item.kind === kind);

const webhookOf = (name: string, operator: Any, options = {}): Any =>
  itemsOf(operator, options)
    .flatMap(({ webhooks = [] }) => webhooks)
    .find((webhook) => webhook.name.startsWith(`${name}.`));

/** Whether all of the CEL expressions hold for an AdmissionRequest, or why they fail. */
function holdFor(conditions: Any[] = [], request: Any): unknown {
  const user = { name: "alice", groups: [] };
  const full = { userInfo: { username: user.name }, oldObject: null, ...request };
  return evaluateMatchConditions(
    conditions.map(({ expression }) => compile(expression, "bool")),
    variablesOf(full, user, hook as Any),
  );
}

test.each<[string, Any, string[][], boolean]>([
  ["a built-in kind", operatorOf(pods, { finalize: hook }), [], false],
  ["one version", operatorOf(unversioned), [[], []], false],
  [
    "a finalizer",
    operatorOf(unversioned, { finalize: hook }),
    [[], ["/remove/sites.example.com"]],
    false,
  ],
  ["validate", validating(pods), [[], ["/validate/pods/v1"]], true],
  ["default", operatorOf(pods, { default: hook }), [["/default/pods/v1"], []], true],
  [
    "two versions",
    validating(sites),
    [
      ["/apply/sites.example.com"],
      ["/protect/sites.example.com", "/validate/sites.example.com/v2", "/remove/sites.example.com"],
    ],
    true,
  ],
])(
  "the mutating and validating webhooks of an operator with %s",
  (_, operator, paths, isNeeded) => {
    const items = itemsOf(operator);
    const configurations = items.filter(({ webhooks }) => webhooks);
    expect(
      configurations.map(({ webhooks }) =>
        webhooks.map(({ clientConfig }: Any) => clientConfig.service.path),
      ),
    ).toEqual(paths);
    expect(isInWritePath(operator)).toBe(isNeeded);
    const served = items.filter(({ kind }) => kind === "Service" || kind === "Secret");
    expect(served.map(({ metadata }) => metadata.name)).toEqual(
      paths.flat().length > 0 ? ["team-webhooks", "team-webhooks"] : [],
    );
  },
);

test("operators of one kind share its conversion, but not a validate", () => {
  const { webhooks } = itemOf("ValidatingWebhookConfiguration", [
    operatorOf(sites),
    validating(sites),
  ]);
  expect(webhooks).toHaveLength(3);
  expect(() => itemsOf([validating(sites), validating(sites)])).toThrow(
    "two operators have the webhook",
  );
  expect(
    itemOf("CustomResourceDefinition", operatorOf(sites)).spec.conversion.webhook.clientConfig,
  ).toEqual({
    service: {
      namespace: "ops",
      name: "team-webhooks",
      path: "/convert/sites.example.com",
      port: 443,
    },
  });
});

test("one operator of a program is enough for its webhooks", () => {
  expect(itemOf("Service", [operatorOf(pods), validating(foreign)])).toBeDefined();
  expect(
    itemOf("ValidatingWebhookConfiguration", [operatorOf(pods), operatorOf(unversioned)]),
  ).toBeDefined();
});

test("kubectl deletes the CRD first and the guards last, and the parts between are labeled for them", () => {
  const items = itemsOf(operatorOf(sites), { createNamespace: true });
  const selector = webhookOf("remove", operatorOf(sites)).objectSelector.matchLabels;
  expect(selector).toEqual({ "operator.kubun.dev/installation": "team" });
  expect(
    items.map(({ kind, metadata }) =>
      Bun.deepEquals(metadata.labels, selector) ? `${kind}*` : kind,
    ),
  ).toEqual([
    "CustomResourceDefinition",
    ...[
      "Namespace*",
      "ServiceAccount*",
      "ClusterRole*",
      "ClusterRoleBinding*",
      "Role*",
      "RoleBinding*",
    ],
    ...["Secret*", "Service*", "Deployment*"],
    ...["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"],
  ]);
});

test("with certificateSecret, the manifests have no Secret, and the operator reads none", () => {
  const text = JSON.stringify(
    itemsOf(operatorOf(sites), { certificateSecret: "tls" }).filter(({ webhooks }) => !webhooks),
  );
  expect(text).not.toMatch(/"Secret"|"secrets"/);
});

test("the Service selects the old pods only if they serve what the new ones need", () => {
  const selects = (before: Any, after: Any): boolean => {
    const { labels } = itemOf("Deployment", before).spec.template.metadata;
    return Object.entries(itemOf("Service", after).spec.selector).every(
      ([key, value]) => labels[key] === value,
    );
  };
  expect(selects(validating(unversioned), validating(unversioned, { finalize: hook }))).toBe(true);
  expect(selects(operatorOf(unversioned), validating(unversioned))).toBe(false);
  expect(selects(validating(unversioned), validating(sites))).toBe(false);
});

test.each<[string, Any, string, string[]]>([
  ["validate", builtin("v1/Secret"), "Fail", ["CREATE,UPDATE v1 secrets"]],
  [
    "validate",
    pods,
    "Fail",
    ["CREATE,UPDATE v1 pods", "CREATE,UPDATE v1 pods/ephemeralcontainers,pods/resize"],
  ],
  [
    "validate",
    builtin("apps/v1/Deployment"),
    "Fail",
    ["CREATE,UPDATE v1 deployments", "CREATE,UPDATE v1 deployments/scale"],
  ],
  [
    "validate",
    collection("example.com", "v1", "secrets", "Secret"),
    "Fail",
    ["CREATE,UPDATE v1 secrets", "CREATE,UPDATE v1 secrets/scale"],
  ],
  ["validate", pools, "Fail", ["CREATE,UPDATE v2 sites", "CREATE,UPDATE v2,v1 sites/scale"]],
  ["default", pools, "Fail", ["CREATE,UPDATE v2 sites"]],
  ["protect", pools, "Fail", ["CREATE,UPDATE v2,v1 sites,sites/scale,sites/status"]],
  ["apply", pools, "Ignore", ["UPDATE v2,v1 sites,sites/status"]],
  [
    "remove",
    pools,
    "Ignore",
    [
      "DELETE v1 namespaces,secrets,serviceaccounts,services",
      "DELETE v1 deployments",
      "DELETE v1 clusterrolebindings,clusterroles,rolebindings,roles",
    ],
  ],
])(
  "the requests that %s gets, and what happens while it is down (%#)",
  (name, of, policy, rules) => {
    const webhook = webhookOf(name, validating(of, { default: hook }));
    expect(
      webhook.rules.map(
        (rule: Any) => `${rule.operations} ${rule.apiVersions} ${rule.resources.toSorted()}`,
      ),
    ).toEqual(rules);
    expect(webhook.failurePolicy).toBe(policy);
  },
);

test("an operator for one namespace validates only that, but protects the versions in all", () => {
  const selectorOf = (name: string, of: object, namespace?: string) =>
    webhookOf(name, validating(of, { namespace })).namespaceSelector;
  expect(selectorOf("validate", sites, "shop")).toEqual({
    matchLabels: { "kubernetes.io/metadata.name": "shop" },
  });
  expect(selectorOf("protect", sites, "shop")).toBeUndefined();
  expect(selectorOf("validate", sites)).toBeUndefined();
  expect(selectorOf("validate", builtin("v1/Namespace"), "shop")).toBeUndefined();
});

const named = (name: string | undefined, namespace: string | null = "ops"): Any => ({
  ...(name && { name }),
  ...(namespace && { namespace }),
  object: { metadata: {} },
});
const madeBy = (controller: string, metadata: object, spec = {}): Any => ({
  namespace: "ops",
  userInfo: { username: `system:serviceaccount:kube-system:${controller}-controller` },
  object: { metadata, spec },
});
const ownedBy = (kind: string, name: string) => ({
  ownerReferences: [{ kind, name }],
  labels: { "pod-template-hash": "1" },
});
const sliceOf = (service: string) =>
  madeBy("endpointslice", { labels: { "kubernetes.io/service-name": service } });
const replicaSetOf = (deployment: string) =>
  madeBy("deployment", ownedBy("Deployment", deployment));
const podOf = (replicaSet: string, serviceAccountName = "team") =>
  madeBy("replicaset", ownedBy("ReplicaSet", replicaSet), { serviceAccountName });
const byUser = (request: Any, username = "alice"): Any => ({ ...request, userInfo: { username } });

test.each<[Any, skipped: Any[], sent: Any[]]>([
  [
    "apps/v1/Deployment",
    [named("team"), named("a", "kube-system")],
    [named("team", "shop"), named("team-web"), named(undefined)],
  ],
  ["v1/Service", [named("team-webhooks")], [named("team")]],
  ["v1/Secret", [named("tls")], [named("team"), named("tls", "shop")]],
  [
    "v1/ConfigMap",
    [named("kube-root-ca.crt")],
    [named("team"), named("kube-root-ca.crt", "shop"), named(undefined)],
  ],
  ["v1/Endpoints", [named("team-webhooks")], [named("team")]],
  ["coordination.k8s.io/v1/Lease", [named("team")], [named("team-webhooks")]],
  ["rbac.authorization.k8s.io/v1/ClusterRole", [named("team.ops", null)], [named("team", null)]],
  ["v1/Namespace", [], [named("ops"), named("kube-system", "kube-system")]],
  ["v1/PersistentVolumeClaim", [named("a", "kube-system")], [named("team")]],
  [
    "discovery.k8s.io/v1/EndpointSlice",
    [sliceOf("team-webhooks")],
    [sliceOf("team"), byUser(sliceOf("team-webhooks"))],
  ],
  [
    "apps/v1/ReplicaSet",
    [replicaSetOf("team")],
    [replicaSetOf("team-web"), byUser(replicaSetOf("team")), madeBy("deployment", {})],
  ],
  [
    "v1/Pod",
    [podOf("team-1"), byUser(podOf("team-1"), "system:kube-controller-manager")],
    [
      podOf("team-web-1"),
      podOf("team-1", "admin"),
      byUser(podOf("team-1")),
      { ...podOf("team-1"), namespace: "shop" },
    ],
  ],
])(
  "a webhook for %s skips what the operator and the cluster need, and nothing like it",
  (kind, skipped, sent) => {
    const { matchConditions } = webhookOf("validate", validating(builtin(kind)), {
      certificateSecret: "tls",
    });
    expect(skipped.map((request) => holdFor(matchConditions, request))).toEqual(
      skipped.map(() => false),
    );
    expect(sent.map((request) => holdFor(matchConditions, request))).toEqual(sent.map(() => true));
  },
);

test("kube-system is validated for a custom resource, and by an operator for that namespace", () => {
  const isSent = (operator: Any, request: object) =>
    holdFor(webhookOf("validate", operator).matchConditions, request);
  const secrets = builtin("v1/Secret");
  expect(webhookOf("validate", validating(foreign))).not.toHaveProperty("matchConditions");
  expect(isSent(validating(secrets, { namespace: "kube-system" }), named("a", "kube-system"))).toBe(
    true,
  );
  expect(
    [named("team-webhooks"), named("tls")].map((each) => isSent(validating(secrets), each)),
  ).toEqual([false, true]);
});

const plain = objectOf(V2, {});
const annotated = (key: string, metadata = {}) =>
  objectOf(V2, {}, { annotations: { [key]: "" }, ...metadata });

test.each<[string, object, boolean]>([
  ["a create", { oldObject: null }, true],
  ["a new spec", { object: objectOf(V2, { env: {} }) }, true],
  ["a new status", { object: { ...plain, status: {} } }, true],
  ["a new label", { object: objectOf(V2, {}, { labels: { a: "b" } }) }, true],
  ["a new annotation", { object: annotated(KEPT) }, true],
  ["no change of finalizers", { object: objectOf(V2, {}, { finalizers: ["a/b"] }) }, false],
])("protect gets %s", (_, change, isSent) => {
  const request = { object: plain, oldObject: plain, ...change };
  expect(holdFor(webhookOf("protect", operatorOf(sites)).matchConditions, request)).toBe(isSent);
});

test("an update is corrected only with kept fields, or an applier and a manager in another version", () => {
  const managedBy = (operation: string, apiVersion: string) => ({
    managedFields: [{ operation, apiVersion }],
  });
  const { matchConditions } = webhookOf("apply", operatorOf(sites));
  const isSent = (object: object, old: object) =>
    holdFor(matchConditions, { object, oldObject: objectOf(V2, {}, old) });
  const applied = managedBy("Apply", V2);
  expect(isSent(objectOf(V2, {}, applied), applied)).toBe(false);
  expect(isSent(objectOf(V2, {}, applied), managedBy("Update", V1))).toBe(true);
  expect(isSent(annotated(KEPT), {})).toBe(true);
  expect(isSent(objectOf(V2, {}, managedBy("Update", V2)), managedBy("Apply", V1))).toBe(false);
});

test.each<[object, string[]]>([
  [{}, []],
  [{ createNamespace: false }, []],
  [{ createNamespace: true }, ["ops"]],
  [{ createNamespace: true, namespace: "default" }, []],
])("with %j, the manifests have the Namespaces %j, and never a watched one", (options, names) => {
  const items = itemsOf(operatorOf(pods, { namespace: "shop" }), options);
  const namespaces = items.filter(({ kind }) => kind === "Namespace");
  expect(namespaces.map(({ metadata }) => metadata.name)).toEqual(names);
});

/** The verbs of each resource that the ClusterRole grants. */
const clusterVerbsOf = (operator: Any): Record<string, string> =>
  Object.fromEntries(
    (itemOf("ClusterRole", operator)?.rules ?? []).map(
      ({ resources, resourceNames, verbs }: Any) => [
        [resources, ...(resourceNames ?? [])].join(" "),
        verbs.toSorted().join(),
      ],
    ),
  );

const MUTATING = "mutatingwebhookconfigurations team.ops";
const VALIDATING = "validatingwebhookconfigurations team.ops";
const CRD = "customresourcedefinitions sites.example.com";
const KEEP = "get,list,patch,watch";

test.each<[string, Any, Record<string, string>]>([
  ["no webhook", operatorOf(pods), {}],
  ["validate", validating(pods), { [MUTATING]: "get", [VALIDATING]: KEEP }],
  ["default", operatorOf(pods, { default: hook }), { [MUTATING]: KEEP, [VALIDATING]: "get" }],
  ["one version", validating(unversioned), { [MUTATING]: "get", [VALIDATING]: KEEP, [CRD]: "get" }],
  ["another's CRD", validating(foreign), { [MUTATING]: "get", [VALIDATING]: KEEP, [CRD]: "get" }],
  ["two versions", operatorOf(sites), { [MUTATING]: KEEP, [VALIDATING]: KEEP, [CRD]: KEEP }],
  [
    "a scale",
    operatorOf(pools),
    { [MUTATING]: KEEP, [VALIDATING]: KEEP, [CRD]: KEEP, sites: "get" },
  ],
])(
  "outside its namespace, an operator with %s may do only what its webhooks need",
  (_, operator, verbs) => {
    expect(clusterVerbsOf({ ...operator, namespace: "shop" })).toEqual(verbs);
  },
);

test("an operator may patch a custom resource and its status, but only read a built-in kind", () => {
  expect(clusterVerbsOf(operatorOf(foreign))).toEqual({
    sites: KEEP,
    "sites/status": "patch",
    events: "create,patch",
  });
  expect(clusterVerbsOf(operatorOf(pods))).toEqual({
    pods: "get,list,watch",
    events: "create,patch",
  });
});
