// Cases with a generated admission policy, bound to a namespace of its own, and requests that it
// may match.
import { minorOf } from "../../../src/api/version.ts";
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Random } from "./edits.ts";
import { type Operands, randomExpression } from "./expressions.ts";
import type { Generator, Session } from "./session.ts";

const REQUESTS = 12;
const SENTINEL = "sentinel";

const requestOperands: Operands = [
  ["string", "object.metadata.name"],
  ["string", "object.metadata.labels.a"],
  ["string", "request.operation"],
  ["string", "request.kind.kind"],
  ["string", "request.?subResource.orValue('')"],
  ["string", "request.options.kind"],
  ["strings", "request.userInfo.groups"],
  ["int", "object.spec.replicas"],
  ["int", "oldObject.spec.replicas"],
  ["map", "object.metadata.labels"],
  ["bool", "request.dryRun"],
  ["bool", "(oldObject == null)"],
  ["bool", "has(object.spec.paused)"],
  ["bool", "authorizer.requestResource.check('get').allowed()"],
];

const rulesFor = (resources: readonly string[], operations = ["*"]) => ({
  apiGroups: ["*"],
  apiVersions: ["*"],
  operations,
  resources,
});

function randomMatch(random: Random): object {
  const rule = (): object => ({
    ...rulesFor(
      random.pick([
        ["deployments"],
        ["deployments", "deployments/scale"],
        ["deployments/*"],
        ["*/scale", "deployments"],
      ]),
      random.pick([["*"], ["*"], ["CREATE", "UPDATE"], ["UPDATE"]]),
    ),
    ...random.some(0.1, { resourceNames: ["a"], scope: random.pick(["Namespaced", "Cluster"]) }),
  });
  return {
    resourceRules: [rule()],
    ...random.some(0.15, {
      excludeResourceRules: [rule()],
      objectSelector: { matchLabels: { a: "a" } },
    }),
  };
}

interface PolicyKind {
  kind: string;
  /** The fields of a policy that say what it does. */
  actions(operands: Operands, random: Random): object;
  binding(random: Random): object;
  /** A policy and a binding that put SENTINEL into the response. */
  sentinel: readonly [object, object];
}

const validating: PolicyKind = {
  kind: "ValidatingAdmissionPolicy",
  actions: (operands, random) => ({
    validations: Array.from({ length: random.pick([1, 2]) }, () => ({
      expression: randomExpression("bool", operands, random, 1),
      ...random.some(0.3, {
        message: "is wrong",
        messageExpression: `string(${randomExpression("string", operands, random, 0)})`,
        reason: random.pick(["Forbidden", "Invalid", "RequestEntityTooLarge"]),
      }),
    })),
    ...random.some(0.2, {
      auditAnnotations: [
        { key: "a", valueExpression: `string(${randomExpression("string", operands, random, 0)})` },
      ],
    }),
  }),
  binding: (random) => ({
    validationActions: random.pick([["Deny"], ["Deny"], ["Warn"], ["Warn", "Audit"], ["Audit"]]),
  }),
  sentinel: [{ validations: [{ expression: "false" }] }, { validationActions: ["Deny"] }],
};

const applying = (fields: string) => ({
  patchType: "ApplyConfiguration",
  applyConfiguration: { expression: `Object{${fields}}` },
});
const patching = (fields: string) => ({
  patchType: "JSONPatch",
  jsonPatch: { expression: `[JSONPatch{${fields}}]` },
});
const annotating = (value: string) =>
  applying(`metadata: Object.metadata{annotations: {'a': ${value}}}`);

const mutating: PolicyKind = {
  kind: "MutatingAdmissionPolicy",
  actions(operands, random) {
    const [text, number] = [
      randomExpression("string", operands, random, random.below(2)),
      randomExpression("int", operands, random, 0),
    ];
    const container = (fields: string) =>
      applying(
        `spec: Object.spec{template: Object.spec.template{spec: Object.spec.template.spec{containers: [Object.spec.template.spec.containers{${fields}}]}}}`,
      );
    const mutations = [
      annotating(text),
      applying(`spec: Object.spec{replicas: ${number} % 9}`),
      container("name: 'added', image: 'i:1'"),
      container("name: 'c', args: ['a']"),
      patching(
        `op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('example.com/a'), value: ${text}`,
      ),
      patching(
        `op: '${random.pick(["replace", "test"])}', path: '/spec/replicas', value: ${number} % 9`,
      ),
      patching("op: 'remove', path: '/metadata/labels/a'"),
    ];
    return {
      reinvocationPolicy: random.pick(["Never", "IfNeeded"]),
      mutations: Array.from({ length: random.pick([1, 2]) }, () => random.pick(mutations)),
    };
  },
  binding: () => ({}),
  sentinel: [{ reinvocationPolicy: "Never", mutations: [annotating(`'${SENTINEL}'`)] }, {}],
};

function randomPolicy(
  { actions, binding }: PolicyKind,
  random: Random,
): [policy: object, binding: object] {
  const hasParams = random.chance(0.3);
  const operands: Operands = hasParams
    ? [...requestOperands, ["string", "params.data.a"], ["map", "params.data"]]
    : requestOperands;
  const paramRef = {
    ...random.pick<object>([
      { name: "params" },
      { name: "absent" },
      { selector: {} },
      { selector: { matchLabels: { a: "b" } } },
    ]),
    parameterNotFoundAction: random.pick(["Allow", "Deny"]),
  };
  const policy = {
    matchConstraints: randomMatch(random),
    failurePolicy: random.pick(["Fail", "Fail", "Ignore"]),
    variables: [
      { name: "v", expression: randomExpression("int", operands, random, random.below(2)) },
    ],
    ...random.some(0.3, {
      matchConditions: [{ name: "c", expression: randomExpression("bool", operands, random, 1) }],
    }),
    ...(hasParams && { paramKind: { apiVersion: "v1", kind: "ConfigMap" } }),
    ...actions(
      [...operands, ["int", "variables.v"], ["string", "namespaceObject.metadata.name"]],
      random,
    ),
  };
  return [policy, { ...binding(random), ...(hasParams && random.chance(0.9) && { paramRef }) }];
}

function deploymentOf(name: string, random: Random): object {
  const labels = { app: "a" };
  const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "i:1" }] } };
  return {
    metadata: { name, labels: random.some(0.8, { a: random.pick(["a", "b"]) }) },
    spec: { replicas: random.below(3), selector: { matchLabels: labels }, template },
  };
}

async function play(of: PolicyKind, session: Session, random: Random): Promise<void> {
  const { name } = session;
  const version =
    of === mutating && minorOf(session.servers.versions.kubun) < 36 ? "v1beta1" : "v1";
  const prefix = `/apis/admissionregistration.k8s.io/${version}/${of.kind.toLowerCase().slice(0, -1)}`;
  const matchResources = {
    namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": name } },
  };
  const bind = async (policyName: string, policy: object, binding: object): Promise<boolean> =>
    (await session.create(of.kind, `${prefix}ies`, {
      metadata: { name: policyName },
      spec: policy,
    })) &&
    session.create(`${of.kind}Binding`, `${prefix}ybindings`, {
      metadata: { name: policyName },
      spec: { policyName, matchResources, ...binding },
    });
  const [core, deployments] = [
    `/api/v1/namespaces/${name}`,
    `/apis/apps/v1/namespaces/${name}/deployments`,
  ];
  await session.send({ method: "POST", path: "/api/v1/namespaces", body: { metadata: { name } } });
  await session.send({
    method: "POST",
    path: `${core}/configmaps`,
    body: { metadata: { name: "params" }, data: { a: "a" } },
  });
  await session.send({
    method: "POST",
    path: `${deployments}?fieldManager=test`,
    body: deploymentOf("a", random),
  });
  if (!(await bind(name, ...randomPolicy(of, random)))) return;
  // A server has loaded the policy once it enforces a later one.
  const matchConstraints = { resourceRules: [rulesFor(["secrets"], ["CREATE"])] };
  await bind(`${name}-${SENTINEL}`, { matchConstraints, ...of.sentinel[0] }, of.sentinel[1]);
  await session.waitFor(
    { method: "POST", path: `${core}/secrets?dryRun=All`, body: { metadata: { name: "a" } } },
    SENTINEL,
  );
  for (let i = 0; i < REQUESTS && !session.hasDiverged; i++) {
    const query = `?fieldManager=test${random.chance(0.3) ? "&dryRun=All" : ""}`;
    const requests: RawRequest[] = [
      { method: "POST", path: deployments + query, body: deploymentOf(`b${i}`, random) },
      { method: "PUT", path: `${deployments}/a${query}`, body: deploymentOf("a", random) },
      {
        method: "PATCH",
        path: `${deployments}/a${random.pick(["", "/scale"])}${query}`,
        type: types.merge,
        body: { spec: { replicas: random.below(3) } },
      },
      { method: "DELETE", path: `${deployments}/a?dryRun=All` },
    ];
    await session.compare("Deployment", random.pick(requests));
  }
}

export const validatingPolicies: Generator = (session, random) => play(validating, session, random);
export const mutatingPolicies: Generator = (session, random) => play(mutating, session, random);
