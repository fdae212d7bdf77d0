// kube-apiserver behaves the same, except that its policy order is unspecified and its message for
// a missing JSONPatch field differs.
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";

const GROUP = "/apis/admissionregistration.k8s.io/v1beta1";
const PODS = "/api/v1/namespaces/default/pods";
const rule = (resource: string, group = "") => ({
  apiGroups: [group],
  apiVersions: ["v1"],
  resources: [resource],
  operations: ["CREATE", "UPDATE"],
});

let s: TestApiServer;
const created: string[] = [];
beforeAll(async () => {
  s = await startApiServer({
    featureGates: { MutatingAdmissionPolicy: true },
    disabledAdmission: ["ServiceAccount"],
  });
});
afterEach(async () => {
  for (const path of created.splice(0).reverse()) await s.call("DELETE", path);
});
afterAll(async () => {
  await s?.[Symbol.asyncDispose]();
});

async function store(path: string, name: string, rest: object) {
  const result = await s.call("POST", path, { metadata: { name }, ...rest });
  if (result.code === 201) created.push(`${path}/${name}`);
  return result;
}

const apply = (expression: string) => ({
  patchType: "ApplyConfiguration",
  applyConfiguration: { expression },
});
const patch = (expression: string) => ({ patchType: "JSONPatch", jsonPatch: { expression } });
const common = { matchConstraints: { resourceRules: [rule("pods")] }, reinvocationPolicy: "Never" };

async function policy(spec: object, binding: object = {}, name = "p"): Promise<void> {
  const first = await store(`${GROUP}/mutatingadmissionpolicies`, name, {
    spec: { ...common, ...spec },
  });
  const second = await store(`${GROUP}/mutatingadmissionpolicybindings`, name, {
    spec: { policyName: name, ...binding },
  });
  expect([first.body.message, second.body.message]).toEqual([undefined, undefined]);
}

const pod = (labels: object = { app: "a" }) =>
  s.call("POST", `${PODS}?dryRun=All`, {
    metadata: { name: "a", labels },
    spec: { containers: [{ name: "main", image: "i", args: ["x"] }] },
  });
const labelled = (labels: string) => apply(`Object{metadata: Object.metadata{labels: ${labels}}}`);

test("the kinds are served only with their feature gate", async () => {
  await using without = await startApiServer();
  const versions = async (server: TestApiServer) => {
    const { body } = await server.call("GET", "/apis/admissionregistration.k8s.io");
    return [
      body.versions.map((v: { version: string }) => v.version),
      (await server.call("GET", `${GROUP}/mutatingadmissionpolicies`)).code,
    ];
  };
  expect([await versions(without), await versions(s)]).toEqual([
    [["v1"], 404],
    [["v1", "v1beta1"], 200],
  ]);
});

test("a configuration is merged into the object by the keys of its lists, and gets its defaults", async () => {
  const sidecar =
    "Object.spec.containers{name: 'proxy', image: variables.image, ports: [Object.spec.containers.ports{containerPort: 80}]}";
  await policy({
    variables: [{ name: "image", expression: "object.spec.containers[0].image + ':1'" }],
    mutations: [
      apply(
        `Object{spec: Object.spec{containers: [Object.spec.containers{name: 'main', workingDir: '/' + namespaceObject.metadata.name}, ${sidecar}]}}`,
      ),
      labelled("{'containers': string(size(object.spec.containers))}"),
    ],
  });
  const { body } = await pod();
  expect(body.metadata.labels).toEqual({ app: "a", containers: "2" });
  expect(body.spec.containers).toMatchObject([
    { name: "main", args: ["x"], workingDir: "/default" },
    {
      name: "proxy",
      image: "i:1",
      imagePullPolicy: "IfNotPresent",
      ports: [{ containerPort: 80, protocol: "TCP" }],
    },
  ]);
});

test("an apply configuration fails on a Scale", async () => {
  const path = "/api/v1/namespaces/default/replicationcontrollers";
  const template = {
    metadata: { labels: { a: "a" } },
    spec: { containers: [{ name: "c", image: "i" }] },
  };
  await store(path, "a", { spec: { template } });
  await policy({
    matchConstraints: { resourceRules: [rule("*/scale")] },
    mutations: [apply("Object{spec: Object.spec{replicas: 2}}")],
  });
  const { body } = await s.call("PATCH", `${path}/a/scale`, {}, "application/merge-patch+json");
  expect(body.message).toContain("no corresponding type for autoscaling/v1, Kind=Scale");
});

test("a JSON patch changes what an apply configuration cannot, unless its test fails", async () => {
  await policy({
    mutations: [
      patch(`[JSONPatch{op: 'test', path: '/metadata/labels/app', value: 'a'},
        JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey('example.com/seen'), value: 'yes'},
        JSONPatch{op: 'add', path: '/spec/containers/0/args/-', value: 'y'},
        JSONPatch{op: 'add', path: '/spec/securityContext', value: Object.spec.securityContext{runAsUser: 7}},
        JSONPatch{op: 'move', from: '/metadata/labels/app', path: '/metadata/labels/was'}]`),
    ],
  });
  const { body } = await pod();
  expect(body.metadata.labels).toEqual({ "example.com/seen": "yes", was: "a" });
  expect(body.spec).toMatchObject({
    containers: [{ args: ["x", "y"] }],
    securityContext: { runAsUser: 7 },
  });
  expect((await pod({ app: "b" })).body.metadata.labels).toEqual({ app: "b" });
});

test("a policy runs once for each parameter for which its match conditions are met", async () => {
  for (const name of ["one", "two"])
    await store("/api/v1/namespaces/default/configmaps", name, { data: { value: `of-${name}` } });
  await policy(
    {
      paramKind: { apiVersion: "v1", kind: "ConfigMap" },
      matchConditions: [{ name: "wanted", expression: "object.metadata.labels.app == 'a'" }],
      mutations: [labelled("{string(params.metadata.name): string(params.data.value)}")],
    },
    { paramRef: { selector: {}, parameterNotFoundAction: "Deny" } },
  );
  expect((await pod()).body.metadata.labels).toEqual({ app: "a", one: "of-one", two: "of-two" });
  expect((await pod({ app: "b" })).body.metadata.labels).toEqual({ app: "b" });
});

test.each([
  ["Never", "no"],
  ["IfNeeded", "yes"],
])(
  "with the reinvocationPolicy %s, whether a policy sees what a later one did: %s",
  async (reinvocationPolicy, saw) => {
    await policy(
      {
        reinvocationPolicy,
        mutations: [labelled("{'saw': 'later' in object.metadata.labels ? 'yes' : 'no'}")],
      },
      {},
      "a",
    );
    await policy({ mutations: [labelled("{'later': 'x'}")] }, {}, "b");
    expect((await pod()).body.metadata.labels).toEqual({ app: "a", later: "x", saw });
  },
);

test.each([
  [
    apply(
      "Object{spec: Object.spec{containers: [Object.spec.containers{name: 'main', args: ['y']}]}}",
    ),
    "error applying patch: invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: .spec.containers[0].args",
  ],
  [
    apply("Object{spec: Object.spec{nothing: 1}}"),
    "error applying patch: failed to convert patch object to typed object: .spec.nothing: field not declared in schema",
  ],
  [
    apply("Object{spec: Object.status{}}"),
    'type mismatch: unexpected type name "Object.status", expected "Object.spec", which matches field name path from root Object type',
  ],
  [labelled("{'a': object.nothing}"), "resulted in error: no such key: nothing"],
  [patch("[JSONPatch{op: 'remove', path: '/spec/nothing'}]"), "denied request: JSON Patch: "],
])(
  "a failed mutation denies the request, unless failurePolicy is Ignore: %#",
  async (mutation, why) => {
    await policy({ mutations: [mutation] });
    const { code, body } = await pod();
    expect([code, body.reason]).toEqual([403, "Invalid"]);
    expect(body.message).toStartWith("policy 'p' with binding 'p' denied request: ");
    expect(body.message).toContain(why);
    await s.call(
      "PATCH",
      `${GROUP}/mutatingadmissionpolicies/p`,
      { spec: { failurePolicy: "Ignore" } },
      "application/merge-patch+json",
    );
    expect((await pod()).code).toBe(201);
  },
);

test("a missing parameter is reported with its binding", async () => {
  const spec = {
    paramKind: { apiVersion: "v1", kind: "ConfigMap" },
    mutations: [labelled("{'a': 'b'}")],
  };
  await policy(spec, { paramRef: { name: "nobody", parameterNotFoundAction: "Deny" } });
  expect((await pod()).body).toMatchObject({
    code: 403,
    reason: "Forbidden",
    message:
      "policy 'p' with binding 'p' denied request: failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction",
  });
});

test("custom resources are changed by their own schema", async () => {
  const parts = { type: "array", "x-kubernetes-list-type": "set", items: { type: "string" } };
  const schema = {
    openAPIV3Schema: {
      type: "object",
      properties: { parts, size: { type: "integer", default: 3 } },
    },
  };
  const names = { plural: "kits", kind: "Kit" };
  const spec = {
    group: "example.com",
    scope: "Cluster",
    names,
    versions: [{ name: "v1", served: true, storage: true, schema }],
  };
  await store("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "kits.example.com", {
    spec,
  });
  await policy({
    matchConstraints: { resourceRules: [rule("kits", "example.com")] },
    mutations: [apply("Object{parts: ['glue']}")],
  });
  const { body } = await store("/apis/example.com/v1/kits", "a", {
    apiVersion: "example.com/v1",
    kind: "Kit",
    parts: ["wood"],
  });
  expect(body).toMatchObject({ parts: ["wood", "glue"], size: 3 });
});

test.each([
  [{ mutations: [] }, "spec.mutations: Required value: mutations must contain at least one item"],
  [
    { mutations: [apply("Object{}")], reinvocationPolicy: "" },
    "spec.reinvocationPolicy: Required value",
  ],
  [
    { mutations: [{ patchType: "JSONPatch" }] },
    "spec.mutations[0].jsonPatch: Required value: must be specified when patchType is JSONPatch",
  ],
  [{ mutations: [apply("{'a': 1}")] }, "must evaluate to Object"],
  [{ mutations: [patch("JSONPatch{}")] }, "must evaluate to list(JSONPatch)"],
  [{ mutations: [patch("[JSONPatch{to: 'a'}]")] }, "undefined field 'to'"],
  [
    { mutations: [apply("Object{}")], variables: [{ name: "v", expression: "Object{}" }] },
    "undeclared reference to 'Object'",
  ],
  [
    {
      mutations: [apply("Object{}")],
      matchConstraints: { resourceRules: [{ ...rule("pods"), operations: ["DELETE"] }] },
    },
    'spec.matchConstraints.resourceRules.operations: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE"',
  ],
])("a wrong policy is refused: %#", async (spec, why) => {
  const { code, body } = await store(`${GROUP}/mutatingadmissionpolicies`, "p", {
    spec: { ...common, ...spec },
  });
  expect([code, body.message]).toEqual([422, expect.stringContaining(why)]);
});
