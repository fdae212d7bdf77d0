// Objects that several scenarios need.
import { admitting, type Body, type Handler } from "./hooks.ts";
import { dryRun, post, type Trial } from "./trial.ts";

export const NAMESPACES = "/api/v1/namespaces";
export const NODES = "/api/v1/nodes";
export const REGISTRATION = "/apis/admissionregistration.k8s.io/v1";
export const RBAC = "/apis/rbac.authorization.k8s.io/v1";
export const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

export const container = (more?: object): object => ({ name: "a", image: "a:1", ...more });

export const pod = (name: string, spec?: object, metadata?: object): Body => ({
  metadata: { ...(name ? { name } : { generateName: "gen-" }), ...metadata },
  spec: { containers: [container()], ...spec },
});

export const deployment = (name: string, spec?: object): Body => ({
  metadata: { name },
  spec: {
    selector: { matchLabels: { a: "a" } },
    template: { metadata: { labels: { a: "a" } }, spec: pod("", spec).spec },
  },
});

export const claim = (name: string, storage: string, spec?: object): Body => ({
  metadata: { name },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage } }, ...spec },
});

export const everything = {
  operations: ["*"],
  apiGroups: ["*"],
  apiVersions: ["*"],
  resources: ["*/*"],
};

/** Keeps a webhook or policy from other scenarios. */
const onlyFor = ({ name }: Trial): object => ({
  name: "scenario",
  expression: `request.userInfo.username == '${name}'`,
});

/** Upstream's caches show a configuration some time after it was stored. */
async function untilLoaded(trial: Trial, text: string): Promise<void> {
  const canary = { metadata: { name: "canary" } };
  await trial.waitFor(dryRun(trial.path("serviceaccounts"), canary), text);
}

const canaryRule = {
  operations: ["CREATE"],
  apiGroups: [""],
  apiVersions: ["v1"],
  resources: ["serviceaccounts"],
};

const isCanary = { name: "canary", expression: "has(request.name) && request.name == 'canary'" };

export interface Webhook {
  readonly name: string;
  readonly handler?: Handler;
  readonly conditions?: readonly string[];
  readonly [field: string]: unknown;
}

/** Registers webhooks, which by default allow every request of the scenario's user. */
export async function addWebhooks(
  trial: Trial,
  type: "mutating" | "validating",
  ...webhooks: Webhook[]
): Promise<void> {
  const toWebhook = ({ name, handler = admitting(), conditions = [], ...more }: Webhook) => ({
    name: `${name}.example.com`,
    clientConfig: trial.hooks.add(name, handler),
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    timeoutSeconds: 30,
    rules: [everything],
    matchConditions: [
      onlyFor(trial),
      ...conditions.map((expression, i) => ({ name: `c${i}`, expression })),
    ],
    ...more,
  });
  const warning = `${type} webhooks are loaded`;
  const canary = toWebhook({
    name: `canary-${type}`,
    handler: admitting(() => ({ warnings: [warning] })),
    rules: [canaryRule],
    conditions: [isCanary.expression],
  });
  const body = { metadata: { name: trial.name }, webhooks: [...webhooks.map(toWebhook), canary] };
  await trial.prepare(post(`${REGISTRATION}/${type}webhookconfigurations`, body));
  await untilLoaded(trial, warning);
}

export interface Policy {
  readonly spec: Body;
  readonly binding?: object;
}

async function addPolicy(trial: Trial, path: string, name: string, policy: Policy): Promise<void> {
  const metadata = { name: `${trial.name}-${name}` };
  const spec = {
    matchConstraints: { resourceRules: [everything] },
    ...policy.spec,
    matchConditions: [onlyFor(trial), ...(policy.spec.matchConditions ?? [])],
  };
  await trial.prepare(post(`${path}policies`, { metadata, spec }));
  const binding = { policyName: metadata.name, ...policy.binding };
  await trial.prepare(post(`${path}policybindings`, { metadata, spec: binding }));
}

export async function addValidatingPolicies(
  trial: Trial,
  policies: Readonly<Record<string, Policy>>,
): Promise<void> {
  const message = "validating policies are loaded";
  const canary = {
    spec: { matchConditions: [isCanary], validations: [{ expression: "false", message }] },
    binding: { validationActions: ["Warn"] },
  };
  for (const [name, { spec, binding }] of Object.entries<Policy>({ ...policies, canary }))
    await addPolicy(trial, `${REGISTRATION}/validatingadmission`, name, {
      spec,
      binding: { validationActions: ["Deny"], ...binding },
    });
  await untilLoaded(trial, message);
}

export const jsonPatch = (expression: string): object => ({
  patchType: "JSONPatch",
  jsonPatch: { expression },
});

export async function addMutatingPolicies(
  trial: Trial,
  policies: Readonly<Record<string, Policy>>,
): Promise<void> {
  const { versions } = await trial.prepare({ method: "GET", path: REGISTRATION.slice(0, -3) });
  const path = `/apis/${versions.at(-1).groupVersion}/mutatingadmission`;
  const mark = "[JSONPatch{op: 'add', path: '/metadata/labels', value: {'mutated': 'yes'}}]";
  const canary = { spec: { matchConditions: [isCanary], mutations: [jsonPatch(mark)] } };
  const resourceRules = [{ ...everything, operations: ["CREATE", "UPDATE", "CONNECT"] }];
  for (const [name, { spec, binding }] of Object.entries<Policy>({ ...policies, canary }))
    await addPolicy(trial, path, name, {
      spec: { reinvocationPolicy: "Never", matchConstraints: { resourceRules }, ...spec },
      binding,
    });
  await untilLoaded(trial, '"mutated":"yes"');
}

/** Lets a user do what the rules say, and waits until the authorizer knows. */
export async function grant(trial: Trial, user: string, ...rules: Body[]): Promise<void> {
  const metadata = { name: `${trial.name}-${user}` };
  await trial.prepare(post(`${RBAC}/clusterroles`, { metadata, rules }));
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", ...metadata };
  const subjects = [{ kind: "User", name: user }];
  await trial.prepare(post(`${RBAC}/clusterrolebindings`, { metadata, roleRef, subjects }));
  const [resource, subresource] = rules[0].resources[0].split("/");
  const resourceAttributes = {
    group: rules[0].apiGroups[0],
    verb: rules[0].verbs[0],
    resource,
    subresource,
  };
  const review = post("/apis/authorization.k8s.io/v1/subjectaccessreviews", {
    spec: { user, resourceAttributes },
  });
  await trial.waitFor(review, '"allowed":true');
}

/** The group of a scenario's CRDs. */
export const groupOf = ({ name }: Trial): string => `${name}.example.com`;

export const anySchema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };

export const crdVersion = (name: string, more?: object): object => ({
  name,
  served: true,
  storage: name === "v1",
  schema: { openAPIV3Schema: anySchema },
  ...more,
});

export function crd(trial: Trial, kind: string, spec?: object): Body {
  const plural = `${kind.toLowerCase()}s`;
  const group = groupOf(trial);
  return {
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      scope: "Namespaced",
      names: { kind, plural },
      versions: [crdVersion("v1")],
      ...spec,
    },
  };
}

/** Creates a CRD, and waits until it is served. */
export async function define(trial: Trial, kind: string, spec?: object): Promise<void> {
  const body = crd(trial, kind, spec);
  await trial.prepare(post(CRDS, body));
  const { group, versions, names } = body.spec;
  const path = `/apis/${group}/${versions[0].name}`;
  await trial.waitFor({ method: "GET", path }, `"name":"${names.plural}"`);
  await trial.waitFor({ method: "GET", path: `${path}/${names.plural}` }, '"items"');
}
