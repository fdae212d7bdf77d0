// What admission policies apply to, and what their expressions see.
import type { Body } from "./hooks.ts";
import {
  addMutatingPolicies,
  addValidatingPolicies,
  everything,
  grant,
  jsonPatch,
  NAMESPACES,
  type Policy,
  pod,
  REGISTRATION,
} from "./objects.ts";
import { dryRun, get, patch, post, remove, type Scenario } from "./trial.ts";
import { sendEveryRequest } from "./webhooks.ts";

/** A policy that reports the value or the error of each expression as a warning. */
const reporting = (expressions: readonly string[], spec?: object): Policy => ({
  spec: {
    validations: expressions.flatMap((text, i) => [
      { expression: `dyn(${text}) != 'never'` },
      {
        expression: "false",
        message: `${i}`,
        messageExpression: `'${i} %s'.format([dyn(${text})])`,
      },
    ]),
    ...spec,
  },
  binding: { validationActions: ["Warn"] },
});

/** A map is formatted in the order of its keys. */
const keysOf = (value: string): string => `dyn(${value}).transformMap(k, v, 0)`;

const variables: Scenario = async (t) => {
  const request = ["name", "namespace", "subResource", "requestSubResource", "dryRun", "operation"];
  await addValidatingPolicies(t, {
    request: reporting([
      ...request.map((field) => `request.${field}`),
      ...["request", "request.options", "request.userInfo", "request.kind"].map(keysOf),
      "[request.kind.group, request.requestKind.kind, request.resource.group]",
    ]),
    objects: reporting(
      ["object", "oldObject", "object.metadata", "object.status"].map((value) =>
        keysOf(`${value} == null ? {} : ${value}`),
      ),
    ),
  });
  const step = t.step.bind(t);
  // The webhooks' scenario compares the responses.
  t.step = (label, sent) => step(label, sent, { pick: () => null });
  await sendEveryRequest(t);
};

const values: Scenario = async (t) => {
  const matchConstraints = { resourceRules: [{ ...everything, resources: ["pods"] }] };
  const check = "authorizer.group('').resource('pods')";
  const account = `authorizer.serviceAccount('${t.name}', 'default')`;
  const decisions = [
    `${check}.check('get').reason() == ''`,
    `${account}.path('/version').check('get').allowed()`,
    `${account}.path('/api').check('get').allowed()`,
    `${account}.group('').resource('pods').check('get').allowed()`,
    `${account}.group('').resource('pods').check('get').reason().startsWith('RBAC: allowed by')`,
    `${account}.group('').resource('pods').check('get').errored()`,
    `${check}.fieldSelector('=').labelSelector('=').check('list').allowed()`,
    "authorizer.group('').resource(' ').check('get').allowed()",
    "authorizer.path(' ').check('get').allowed()",
  ];
  const user = `system:serviceaccount:${t.name}:default`;
  await grant(t, user, { apiGroups: [""], resources: ["pods"], verbs: ["get"] });
  await t.prepare(post(t.path("configmaps"), { metadata: { name: "params" } }));
  const params = reporting([keysOf("params"), keysOf("params.metadata")], {
    matchConstraints,
    paramKind: { apiVersion: "v1", kind: "ConfigMap" },
  });
  await addValidatingPolicies(t, {
    namespace: reporting(
      [
        ...["", ".metadata", ".spec", ".status"].map((field) => keysOf(`namespaceObject${field}`)),
        "type(dyn(namespaceObject.metadata).creationTimestamp)",
        "namespaceObject.metadata.creationTimestamp > timestamp('2020-01-01T00:00:00Z')",
        "has(request.userInfo.uid)",
        "type(object.metadata.creationTimestamp)",
        "type(object.spec.terminationGracePeriodSeconds)",
        keysOf("object.spec"),
        keysOf("object.spec.containers[0]"),
      ],
      { matchConstraints },
    ),
    authorizer: {
      spec: { matchConstraints, validations: decisions.map((expression) => ({ expression })) },
      binding: { validationActions: ["Warn"] },
    },
    params: {
      ...params,
      binding: {
        ...params.binding,
        paramRef: { name: "params", parameterNotFoundAction: "Allow" },
      },
    },
    audit: {
      spec: {
        matchConstraints,
        validations: [{ expression: "true" }, { expression: "false" }],
        auditAnnotations: [{ key: "name", valueExpression: "string(object.metadata.name)" }],
      },
      binding: { validationActions: ["Audit"] },
    },
  });
  await t.waitFor(dryRun(t.path("pods"), pod("a")), "values-params");
  await t.step("pod", dryRun(t.path("pods"), pod("a")), { pick: () => null });
};

const exemptions: Scenario = async (t) => {
  const resourceRules = [{ ...everything, apiGroups: ["admissionregistration.k8s.io"] }];
  const label = "[JSONPatch{op: 'add', path: '/metadata/labels', value: {'a': 'b'}}]";
  const writes = [{ ...resourceRules[0], operations: ["CREATE", "UPDATE"] }];
  await addMutatingPolicies(t, {
    label: { spec: { matchConstraints: { resourceRules: writes }, mutations: [jsonPatch(label)] } },
  });
  await addValidatingPolicies(t, {
    deny: {
      spec: {
        matchConstraints: { resourceRules },
        validations: [{ expression: "request.dryRun" }],
      },
    },
  });
  const metadata = { name: t.name };
  for (const type of ["mutating", "validating"]) {
    const path = `${REGISTRATION}/${type}webhookconfigurations`;
    await t.step(`create ${type}`, post(path, { metadata: { name: "new" } }));
    await t.prepare(post(path, { metadata }));
    await t.step(`update ${type}`, patch(`${path}/${t.name}?dryRun=All`, {}));
    await t.step(`delete ${type}`, remove(`${path}/${t.name}`));
  }
  const pick = (body: Body): unknown => body.metadata.labels;
  for (const resource of ["policies", "policybindings"])
    await t.step(
      resource,
      patch(`${REGISTRATION}/validatingadmission${resource}/${t.name}-deny`, {}),
      { pick },
    );
};

const mutations: Scenario = async (t) => {
  const on = (resource: string, more?: object): object => ({
    resourceRules: [
      { ...everything, operations: ["CREATE", "CONNECT"], resources: [resource], ...more },
    ],
  });
  const annotate = (value: string): object =>
    jsonPatch(`[JSONPatch{op: 'add', path: '/metadata/annotations', value: {'a': ${value}}}]`);
  const paramKind = { apiVersion: "example.com/v9", kind: "Missing" };
  const namespaceSelector = { matchLabels: { "kubernetes.io/metadata.name": t.name } };
  await addMutatingPolicies(t, {
    keys: {
      spec: {
        matchConstraints: on("configmaps"),
        mutations: [annotate(`'%s'.format([${keysOf("object.metadata")}])`)],
      },
    },
    exec: {
      spec: {
        matchConstraints: on("pods/exec"),
        mutations: [jsonPatch("[JSONPatch{op: 'add', path: '/container', value: 'missing'}]")],
      },
    },
    params: {
      spec: {
        matchConstraints: { ...on("secrets"), namespaceSelector },
        paramKind,
        mutations: [annotate("'b'")],
      },
    },
    failing: {
      spec: { matchConstraints: on("endpoints"), mutations: [annotate("string(object.a)")] },
    },
    namespaces: {
      spec: {
        matchConstraints: on("namespaces"),
        mutations: [annotate("string(namespaceObject == null)")],
      },
    },
  });
  const generated = { metadata: { generateName: "gen-" } };
  for (const resource of ["configmaps", "secrets", "endpoints"])
    await t.step(resource, dryRun(t.path(resource), generated));
  await t.step("namespaces", dryRun(NAMESPACES, generated));
  await t.prepare(post(t.path("pods"), pod("a")));
  await t.step("exec", get(`${t.path("pods")}/a/exec?command=a&stdout=true`));
};

export const policyScenarios: Readonly<Record<string, Scenario>> = {
  variables,
  values,
  exemptions,
  mutations,
};
