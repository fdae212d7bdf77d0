// How validating policies, their bindings and their parameters decide a request.
import { describe, expect, test } from "bun:test";
import { FeatureGates } from "../../../api/features/gates.ts";
import type { KubeObject } from "../../../api/object.ts";
import { PluginHarness, type RecordedRequest, refusalOf } from "../../testing/plugin-harness.ts";
import type { Manifests } from "../model/configuration.ts";
import { mutatingAdmissionPolicy, validatingAdmissionPolicy } from "./mod.ts";

const POLICY = "admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy";
const BINDING = `${POLICY}Binding` as const;
const FAILURES = "validation.policy.admission.k8s.io/validation_failure";
const BROKEN = "object.absent == 1";
const BROKEN_MESSAGE = `expression '${BROKEN}' resulted in error: no such key: absent`;

const rulesFor = (resource: string): object => ({
  resourceRules: [
    { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: [resource] },
  ],
});
const policyOf = (spec?: object, name = "p"): object => ({
  metadata: { name },
  spec: {
    matchConstraints: rulesFor("*"),
    validations: [{ expression: "false", message: "no" }],
    ...spec,
  },
});
const bindingOf = (spec?: object, name = "b"): object => ({
  metadata: { name },
  spec: { policyName: "p", validationActions: ["Deny"], ...spec },
});
const clusterOf = (policy?: object, binding?: object): PluginHarness =>
  new PluginHarness().store(POLICY, policyOf(policy)).store(BINDING, bindingOf(binding));
const secretIn = (cluster: PluginHarness, data?: object): RecordedRequest =>
  cluster.request("v1/Secret", { metadata: { name: "s", namespace: "n" }, data });
const nodeIn = (cluster: PluginHarness): RecordedRequest =>
  cluster.request("v1/Node", { metadata: { name: "a" } });

const validate = (cluster: PluginHarness, request = secretIn(cluster), manifests?: Manifests) =>
  refusalOf(() =>
    cluster.plugin(validatingAdmissionPolicy, { ValidatingAdmissionPolicy: manifests }).validate!(
      request,
    ),
  );
/** The message of the denial, without the names of the object, the policy and the binding. */
const denial = async (...args: Parameters<typeof validate>): Promise<string | undefined> =>
  (await validate(...args))?.message?.replace(/^.*? denied request: /, "");
const checksCounted = ({ source }: PluginHarness): string[] =>
  source.metrics.text().match(/(?<=^apiserver_validating_admission_policy_check_total).*/gm) ?? [];

describe("a validation", () => {
  test.each([
    [undefined, 422],
    ["", 422],
    ["Forbidden", 403],
    ["RequestEntityTooLarge", 413],
  ])("that fails with the reason %p denies the request with %d", async (reason, code) => {
    const validations = [{ expression: "true" }, { expression: " false ", reason }];
    const message =
      "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: failed expression: false";
    expect(await validate(clusterOf({ validations }))).toMatchObject({
      code,
      reason: reason || "Invalid",
      message: `secrets "s" is forbidden: ${message}`,
      details: { causes: [{ message }] },
    });
  });

  test.each([
    ["padded", " own ", "own"],
    ["5 KiB long", "x".repeat(5120), "x".repeat(5120)],
    ["longer", "é".repeat(2561), "fixed"],
    ["blank", " ", "fixed"],
    ["two lines", "a\nb", "fixed"],
    ["no string", 1, "fixed"],
    ["an error", undefined, "fixed"],
  ])("has the right message if its messageExpression is %s", async (_, text, expected) => {
    const validations = [
      { expression: "false", messageExpression: "object.data.text + ''", message: " fixed " },
    ];
    const cluster = clusterOf({ validations });
    expect(await denial(cluster, secretIn(cluster, text ? { text } : {}))).toBe(expected);
  });

  test("sees the policy's variables, and the namespace if the object has one", async () => {
    const cluster = clusterOf({
      variables: [{ name: "isGlobal", expression: "namespaceObject == null" }],
      validations: [
        {
          expression: "variables.isGlobal",
          messageExpression: "namespaceObject.metadata.name + string(variables.isGlobal)",
        },
      ],
    }).store("v1/Namespace", { metadata: { name: "n" } });
    expect(await denial(cluster)).toBe("nfalse");
    cluster.source.get = () => Promise.reject(new Error("a node has no namespace to read"));
    expect(await denial(cluster, nodeIn(cluster))).toBeUndefined();
  });

  test.each([true, false])("waits for an authorization webhook that says %p", async (allowed) => {
    const expression = "!authorizer.path('/').check('get').allowed()";
    const cluster = clusterOf({ validations: [{ expression }] });
    cluster.source.authorize = async () => ({ allowed, reason: "" });
    expect((await validate(cluster))?.code).toBe((allowed ? 422 : undefined)!);
  });

  test("runs only if the match conditions hold", async () => {
    const under = (expression: string) => denial(clusterOf({ matchConditions: [{ expression }] }));
    expect([await under("true"), await under("false")]).toEqual(["no", undefined]);
    expect(await under(BROKEN)).toBe(BROKEN_MESSAGE);
  });
});

describe("failurePolicy", () => {
  const big = { text: "x".repeat(9000) };
  // Each costs 810,000 of the 10 million units that a policy has.
  const costly = Array<string>(13).fill("object.data.text.contains(object.data.text)");
  const EXHAUSTED = "validation failed due to running out of cost budget";

  test.each([
    ["a validation's error", { validations: [{ expression: BROKEN }] }, BROKEN_MESSAGE],
    [
      "an audit annotation's error",
      { validations: [], auditAnnotations: [{ key: "k", valueExpression: `string(${BROKEN})` }] },
      `expression 'string(${BROKEN})' resulted in error`,
    ],
    [
      "costly validations",
      { validations: costly.map((expression) => ({ expression })) },
      EXHAUSTED,
    ],
    [
      "costly audit annotations",
      {
        validations: [],
        auditAnnotations: costly.map((e, i) => ({ key: `k${i}`, valueExpression: `string(${e})` })),
      },
      EXHAUSTED,
    ],
    [
      "a paramKind that is not served",
      { paramKind: { apiVersion: "example.com/v1", kind: "Limit" } },
      "failed to configure policy: failed to find resource referenced by paramKind: 'example.com/v1, Kind=Limit'",
    ],
    [
      "a missing namespace",
      { matchConstraints: { ...rulesFor("*"), namespaceSelector: { matchLabels: { a: "b" } } } },
      'failed to configure policy: namespaces "n" not found',
    ],
  ])("decides a request that meets %s", async (_, spec, message) => {
    const under = (failurePolicy: string) => {
      const cluster = clusterOf({ ...spec, failurePolicy });
      return denial(cluster, secretIn(cluster, big));
    };
    expect(await under("Fail")).toStartWith(message);
    expect(await under("Ignore")).toBeUndefined();
  });

  test("only warns of costly audit annotations if the binding says Warn", async () => {
    const auditAnnotations = costly.map((e, i) => ({
      key: `k${i}`,
      valueExpression: `string(${e})`,
    }));
    const cluster = clusterOf(
      { validations: [], auditAnnotations },
      { validationActions: ["Warn"] },
    );
    expect(await denial(cluster, secretIn(cluster, big))).toBeUndefined();
    expect(checksCounted(cluster)).toEqual([
      '{enforcement_action="warn",error_type="out_of_budget",policy="p",policy_binding="b"} 1',
    ]);
  });

  test("does not ignore a failed validation", async () => {
    expect(await denial(clusterOf({ failurePolicy: "Ignore" }))).toBe("no");
  });

  test("counts an ignored error as allowed", async () => {
    const cluster = clusterOf({ failurePolicy: "Ignore", validations: [{ expression: BROKEN }] });
    await validate(cluster);
    expect(checksCounted(cluster)).toEqual([
      '{enforcement_action="allow",error_type="invalid_error",policy="p",policy_binding="b"} 1',
    ]);
  });

  const asking = "string(authorizer.path('/').check('get').allowed())";
  test.each([
    [
      "matching",
      { matchConstraints: { ...rulesFor("*"), namespaceSelector: { matchLabels: { a: "b" } } } },
      "get",
    ],
    ["a validation", { validations: [{ expression: `${asking} == ''` }] }, "authorize"],
    [
      "an audit annotation",
      { auditAnnotations: [{ key: "k", valueExpression: asking }] },
      "authorize",
    ],
  ] as const)("does not ignore a failure of the server in %s", async (_, spec, failing) => {
    const cluster = clusterOf({ ...spec, failurePolicy: "Ignore" });
    cluster.source[failing] = (): never => {
      throw new Error("broken");
    };
    await expect(validate(cluster)).rejects.toThrow("broken");
  });
});

describe("a binding", () => {
  const validations = [{ expression: "true" }, { expression: "false", message: "no" }];

  test.each(["Deny", "Warn", "Audit"])("with the action %s does only that", async (action) => {
    const validationActions = [action];
    const cluster = clusterOf({ validations }, { validationActions });
    const request = secretIn(cluster);
    expect(await denial(cluster, request)).toBe((action === "Deny" ? "no" : undefined)!);
    const warning = "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': no";
    expect(request.warnings).toEqual(action === "Warn" ? [warning] : []);
    const failure = { message: "no", policy: "p", binding: "b", expressionIndex: 1 };
    expect(request.auditAnnotations).toEqual(
      action === "Audit" ? { [FAILURES]: JSON.stringify([{ ...failure, validationActions }]) } : {},
    );
    expect(checksCounted(cluster)).toEqual([
      `{enforcement_action="${action.toLowerCase()}",error_type="no_error",policy="p",policy_binding="b"} 1`,
    ]);
  });

  test("narrows the requests of its policy, and cannot widen them", async () => {
    const narrowed = (matchResources: object) => denial(clusterOf({}, { matchResources }));
    expect(await narrowed(rulesFor("secrets"))).toBe("no");
    expect(await narrowed({ resourceRules: [] })).toBe("no");
    expect(await narrowed(rulesFor("pods"))).toBeUndefined();
    const wide = { matchResources: rulesFor("*") };
    expect(await denial(clusterOf({ matchConstraints: rulesFor("pods") }, wide))).toBeUndefined();
  });

  test("applies only the policy that it names", async () => {
    const paramKind = { apiVersion: "example.com/v1", kind: "Unknown" };
    expect(await denial(clusterOf({ paramKind }, { policyName: "other" }))).toBeUndefined();
  });
});

test("the first policy and binding by name deny a request, and later ones still warn", async () => {
  const objects: Record<string, object[]> = {
    ValidatingAdmissionPolicy: ["q", "p", "r"].map((name) => policyOf({}, name)),
    ValidatingAdmissionPolicyBinding: [
      ...["c", "b", "d"].map((name) => bindingOf({}, name)),
      bindingOf({ policyName: "q" }, "a"),
      bindingOf({ policyName: "r", validationActions: ["Warn"] }, "e"),
    ],
  };
  const cluster = new PluginHarness();
  const request = secretIn(cluster);
  const manifests = { objectsOfKind: (kind: string) => objects[kind] as KubeObject[] };
  expect((await validate(cluster, request, manifests))?.message).toContain("'p' with binding 'b'");
  expect(request.warnings).toEqual([expect.stringContaining("'r' with binding 'e'")]);
});

describe("parameters", () => {
  const param = (name: string, namespace?: string, labels?: object): object => ({
    metadata: { name, namespace, labels, uid: `${namespace ?? ""}/${name}` },
  });
  const labels = { a: "b" };
  function clusterWith(kind: string, paramRef: object | undefined, spec?: object): PluginHarness {
    const messageExpression = "params == null ? 'none' : params.metadata.uid + ''";
    return clusterOf(
      {
        paramKind: { apiVersion: "v1", kind },
        validations: [{ expression: "false", messageExpression }],
        ...spec,
      },
      { paramRef, validationActions: ["Warn"] },
    )
      .store(
        "v1/ConfigMap",
        param("a", "n", labels),
        param("b", "n"),
        param("c", "n", labels),
        param("a", "other"),
      )
      .store("v1/Node", param("a"), param("b"));
  }
  /** The parameters with which the policy was evaluated, or else the denial. */
  async function used(cluster: PluginHarness, request = secretIn(cluster)): Promise<unknown> {
    const why = await denial(cluster, request);
    return why ?? request.warnings.map((text) => text.split(": ")[1]);
  }

  test.each<[string, object | undefined, string[]]>([
    ["ConfigMap", { name: "a", parameterNotFoundAction: "Deny" }, ["n/a"]],
    ["ConfigMap", { name: "a", namespace: "other" }, ["other/a"]],
    ["ConfigMap", { selector: { matchLabels: labels } }, ["n/a", "n/c"]],
    ["ConfigMap", { name: "missing", parameterNotFoundAction: "Allow" }, []],
    ["ConfigMap", undefined, ["none"]],
    ["Node", { name: "b" }, ["/b"]],
  ])("of the kind %s with the paramRef %j are %j", async (kind, paramRef, expected) => {
    expect(await used(clusterWith(kind, paramRef))).toEqual(expected);
  });

  test("are not looked up for a policy without a paramKind", async () => {
    expect(await denial(clusterOf({}, { paramRef: { name: "a" } }))).toBe("no");
  });

  test("of a Namespace come from that namespace", async () => {
    const cluster = clusterWith("ConfigMap", { name: "a" });
    const metadata = { name: "other" };
    expect(await used(cluster, cluster.request("v1/Namespace", { metadata }))).toEqual(["other/a"]);
    const request = secretIn(cluster);
    const kind = { ...request.kind, group: "example.com", kind: "Namespace" };
    expect(await used(cluster, { ...request, kind })).toEqual(["n/a"]);
  });

  test("of a cluster-scoped object need a namespace only if their kind has one", async () => {
    const forNode = (kind: string) => {
      const cluster = clusterWith(kind, { name: "a" });
      return used(cluster, nodeIn(cluster));
    };
    expect(await forNode("Node")).toEqual(["/a"]);
    expect(await forNode("ConfigMap")).toBe(
      "failed to configure binding: cannot use namespaced paramRef in policy binding that matches cluster-scoped resources",
    );
  });

  test.each([
    [
      { name: "a", namespace: "n" },
      "paramRef.namespace must not be provided for a cluster-scoped `paramKind`",
    ],
    [
      { name: "missing", parameterNotFoundAction: "Deny" },
      "no params found for policy binding with `Deny` parameterNotFoundAction",
    ],
  ])("with the paramRef %j deny the request, also under Warn", async (paramRef, why) => {
    expect((await validate(clusterWith("Node", paramRef)))?.message).toEndWith(
      `'p' with binding 'b' denied request: failed to configure binding: ${why}`,
    );
    expect(await used(clusterWith("Node", paramRef, { failurePolicy: "Ignore" }))).toEqual([]);
  });

  test("of a kind that is not served deny the request in the policy's name", async () => {
    expect((await validate(clusterWith("Unknown", { name: "a" })))?.message).toContain(
      "ValidatingAdmissionPolicy 'p' denied request",
    );
  });

  test.each([
    ["ConfigMap", "n/z", true],
    ["ConfigMap", "other/z", false],
    ["Node", "z", true],
  ] as const)("deny if the %s %s cannot be decrypted: %p", async (kind, key, isDenied) => {
    const cluster = clusterWith(kind, { selector: {} });
    cluster.storeUndecryptable(`v1/${kind}`, key);
    expect((await denial(cluster))?.includes("unable to transform key") ?? false).toBe(isDenied);
  });

  test("each add their value to an audit annotation, without repetition", async () => {
    const auditAnnotations = Object.entries({
      each: "params.metadata.name + ' '",
      same: "variables.text",
      long: "object.data.long + ''",
      blank: "' '",
      absent: "null",
    }).map(([key, valueExpression]) => ({ key, valueExpression }));
    const variables = [{ name: "text", expression: "'a'" }];
    const cluster = clusterWith("Node", { selector: {} }, { auditAnnotations, variables });
    const request = secretIn(cluster, { long: "x".repeat(10_241) });
    expect(await denial(cluster, request)).toBeUndefined();
    expect(request.auditAnnotations).toEqual({
      "p/each": "a, b",
      "p/same": "a",
      "p/long": "x".repeat(10_240),
    });
  });
});

describe("the policies in the API", () => {
  const metadata = { name: "a" };

  test.each([POLICY, BINDING] as const)(
    "do not apply to a %s, unlike static ones",
    async (kind) => {
      const cluster = clusterOf();
      const request = cluster.request(kind, { metadata });
      expect(await denial(cluster, request)).toBeUndefined();
      const objectsOfKind = (name: string) =>
        [name.endsWith("Binding") ? bindingOf() : policyOf()] as KubeObject[];
      expect(await denial(cluster, request, { objectsOfKind })).toBe("no");
    },
  );

  test("apply to webhook configurations, and to a custom kind with a policy's name", async () => {
    const cluster = clusterOf();
    const webhooks = "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration";
    expect(await denial(cluster, cluster.request(webhooks, { metadata }))).toBe("no");
    const request = cluster.request(POLICY, { metadata });
    const kind = { ...request.kind, group: "example.com" };
    expect(await denial(cluster, { ...request, kind })).toBe("no");
  });

  test.each([POLICY, BINDING] as const)(
    "refuse a write if a %s cannot be decrypted",
    async (kind) => {
      const cluster = new PluginHarness().store(POLICY).store(BINDING);
      expect(await validate(cluster)).toBeUndefined();
      cluster.storeUndecryptable(kind, "z");
      expect(await validate(cluster)).toMatchObject({ code: 500 });
    },
  );

  test.each([POLICY, BINDING] as const)("do nothing if only %s is served", async (kind) => {
    expect(await validate(new PluginHarness().store(kind))).toBeUndefined();
  });
});

test.each([
  [true, "create", "b"],
  [true, "delete", undefined],
  [false, "create", undefined],
] as const)(
  "with the feature gate %p, a mutating policy's error denies a %s in the name of %p",
  async (MutatingAdmissionPolicy, operation, binding) => {
    const kind = "admissionregistration.k8s.io/v1beta1/MutatingAdmissionPolicy";
    const cluster = new PluginHarness(new FeatureGates({ MutatingAdmissionPolicy }, "1.35"))
      .store(kind, policyOf({ matchConditions: [{ expression: BROKEN }] }))
      .store(`${kind}Binding`, bindingOf());
    const request = { ...secretIn(cluster), operation };
    const status = await refusalOf(() => cluster.plugin(mutatingAdmissionPolicy).admit?.(request));
    expect(status?.message?.match(/binding ['"](\w+)/)?.[1]).toBe(binding!);
  },
);
