// Bugs that Kubernetes has fixed in its API server since the version of the differential tests.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:tls";
import { claimSpec, workload } from "../library/testing/workloads.ts";
import { type ApiResponse, startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { until } from "../testing/until.ts";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer({ kubernetesVersion: "1.38", disabledAdmission: ["ServiceAccount"] });
});
afterAll(() => s[Symbol.asyncDispose]());

const CORE = "/api/v1/namespaces/default";
const APPLY = "application/apply-patch+yaml";
const group = (version: string): string => `/apis/${version}/namespaces/default`;
const post = (path: string, body: object) =>
  s.call("POST", path, { ...body, metadata: { generateName: "a" } });
const patch = (path: string, body: object) =>
  s.call("PATCH", path, body, "application/strategic-merge-patch+json");
const errorOf = ({ code, body }: ApiResponse): string | undefined =>
  code < 300 ? undefined : body.message;
const withResources = (resources: object) => ({
  spec: { containers: [{ name: "c", image: "i", resources }] },
});

/** Returns the path of the new object. */
async function create(path: string, body: object = {}): Promise<string> {
  const response = await post(path, body);
  expect(errorOf(response)).toBeUndefined();
  return `${path}/${response.body.metadata.name}`;
}

const sliceOf = (device: object, nodes: object = { allNodes: true }) => ({
  spec: {
    driver: "example.com",
    pool: { name: "p", resourceSliceCount: 1 },
    ...nodes,
    devices: [{ name: "d", ...device }],
  },
});
const ranged = (validRange: object) =>
  sliceOf({
    allowMultipleAllocations: true,
    capacity: { a: { value: "9", requestPolicy: { default: "1", validRange } } },
  });
const SLICES = "/apis/resource.k8s.io/v1/resourceslices";
const term = { matchExpressions: [{ key: "a", operator: "Exists" }] };

test.each<[what: string, path: string, body: object, error: string]>([
  ["a step of zero (kubernetes#139698)", SLICES, ranged({ min: "1", step: "0" }), "step"],
  ["a negative step (kubernetes#140666)", SLICES, ranged({ min: "1", step: "-1" }), "step"],
  [
    "a negative minimum with a step",
    SLICES,
    ranged({ min: "-2", step: "1" }),
    'min: Invalid value: "-2": must be greater than or equal to 0',
  ],
  [
    "an attribute with two slashes (kubernetes#141644)",
    SLICES,
    sliceOf({ attributes: { "a/b/c": { int: 1 } } }),
    "attributes",
  ],
  [
    "a device with two node terms (kubernetes#141213)",
    SLICES,
    sliceOf(
      { nodeSelector: { nodeSelectorTerms: [term, term] } },
      { perDeviceNodeSelection: true },
    ),
    "nodeSelectorTerms",
  ],
  [
    "a template's image volume without a reference (kubernetes#135989)",
    `${group("apps/v1")}/deployments`,
    workload("Deployment", "", {}, { volumes: [{ name: "v", image: {} }] }),
    "reference",
  ],
  [
    "an exponent beyond int32 (kubernetes#141203)",
    `${CORE}/pods`,
    withResources({ limits: { cpu: "1e4294967297" } }),
    "exponent",
  ],
])("%s is rejected", async (_, path, body, error) => {
  expect(errorOf(await post(path, body))).toContain(error);
});

test.each<[what: string, resource: string, body: object]>([
  [
    "a huge whole number of devices (kubernetes#141349)",
    "pods",
    withResources({ limits: { "example.com/a": "1234567890123456789" } }),
  ],
  [
    "a huge whole number of bytes (kubernetes#142131)",
    "pods",
    withResources({ limits: { memory: "1234567890123456789" } }),
  ],
  ["a headless Service (kubernetes#134054)", "services", { spec: { clusterIP: "None" } }],
])("%s is accepted without a warning", async (_, resource, body) => {
  const response = await post(`${CORE}/${resource}`, body);
  expect([errorOf(response), response.headers.get("warning")]).toEqual([undefined, null]);
});

test("a quantity beyond the suffixes keeps its magnitude (kubernetes#140459)", async () => {
  const { body } = await post(`${CORE}/pods`, withResources({ limits: { memory: "1000E" } }));
  expect(body.spec.containers[0].resources.limits.memory).toBe("1e21");
});

test("an Object metric's averageValue survives autoscaling/v1 (kubernetes#137856, #138228)", async () => {
  const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "a" };
  const target = { type: "AverageValue", averageValue: "5" };
  const metrics = [
    { type: "Object", object: { describedObject: scaleTargetRef, metric: { name: "m" }, target } },
  ];
  const path = await create(`${group("autoscaling/v2")}/horizontalpodautoscalers`, {
    spec: { scaleTargetRef, maxReplicas: 2, metrics },
  });
  expect(
    errorOf(await patch(path.replace("v2", "v1"), { spec: { maxReplicas: 3 } })),
  ).toBeUndefined();
  const { body } = await s.call("GET", path);
  expect([body.spec.metrics, body.metadata.generation]).toEqual([metrics, 2]);
});

test("a LimitRange checks only the values that a resize changes (kubernetes#142171)", async () => {
  const namespace = await create("/api/v1/namespaces");
  const pod = await create(
    `${namespace}/pods`,
    withResources({ requests: { cpu: "1" }, limits: { cpu: "4" } }),
  );
  await create(`${namespace}/limitranges`, {
    spec: { limits: [{ type: "Container", max: { cpu: "2" } }] },
  });
  const resize = async (resources: object) =>
    errorOf(await patch(`${pod}/resize`, withResources(resources)));
  expect(await resize({ requests: { cpu: "2" } })).toBeUndefined();
  expect(await resize({ requests: { cpu: "3" } })).toContain("but request is 3");
  expect(await resize({ limits: { cpu: "5" } })).toContain("but limit is 5");
});

test("a PVC outside a later LimitRange can be updated (kubernetes#142170)", async () => {
  const namespace = await create("/api/v1/namespaces");
  const claim = await create(`${namespace}/persistentvolumeclaims`, { spec: claimSpec });
  for (const bound of [{ max: { storage: "1Mi" } }, { min: { storage: "1Ti" } }])
    await create(`${namespace}/limitranges`, {
      spec: { limits: [{ type: "PersistentVolumeClaim", ...bound }] },
    });
  expect(errorOf(await patch(claim, { spec: { volumeName: "v" } }))).toBeUndefined();
  expect((await post(`${namespace}/persistentvolumeclaims`, { spec: claimSpec })).code).toBe(403);
});

test("a PVC's capacity is judged by its sign (kubernetes#141169)", async () => {
  const claim = await create(`${CORE}/persistentvolumeclaims`, { spec: claimSpec });
  const codeOf = async (storage: string) =>
    (await patch(`${claim}/status`, { status: { capacity: { storage } } })).code;
  expect([await codeOf("-1e30"), await codeOf("9223372036854775808")]).toEqual([422, 200]);
});

test("an object that outlived its namespace can be updated (kubernetes#140661)", async () => {
  const namespace = await create("/api/v1/namespaces");
  const map = await create(`${namespace}/configmaps`);
  const { body } = await s.call("DELETE", namespace);
  await s.call("PUT", `${namespace}/finalize`, { ...body, spec: {} });
  expect((await s.call("GET", namespace)).code).toBe(404);
  expect(errorOf(await patch(map, { data: { a: "b" } }))).toBeUndefined();
  expect((await post(`${namespace}/configmaps`, {})).code).toBe(404);
});

test("a GET with an invalid resourceVersion is a bad request (kubernetes#142591)", async () => {
  expect((await s.call("GET", `${CORE}?resourceVersion=x`)).code).toBe(400);
});

test("an update warns about the new template (kubernetes#142443)", async () => {
  const path = await create(
    `${CORE}/replicationcontrollers`,
    workload("ReplicationController", ""),
  );
  const { headers } = await patch(path, {
    spec: { template: withResources({ limits: { memory: "1m" } }) },
  });
  expect(headers.get("warning")).toContain("fractional byte");
});

test("a suspended Job's nodeSelector can change before it has a condition (kubernetes#139287)", async () => {
  const job = await create(`${group("batch/v1")}/jobs`, workload("Job", "", { suspend: true }));
  expect(
    errorOf(await patch(job, { spec: { template: { spec: { nodeSelector: { a: "b" } } } } })),
  ).toBeUndefined();
});

test("an object that an update or an apply creates gets new metadata (kubernetes#138908)", async () => {
  const time = "2000-01-01T00:00:00Z";
  for (const [method, type] of [
    ["PUT", undefined],
    ["PATCH", APPLY],
  ] as const) {
    const metadata = {
      name: method.toLowerCase(),
      creationTimestamp: time,
      deletionTimestamp: time,
    };
    const { code, body } = await s.call(
      method,
      `${CORE}/endpoints/${metadata.name}?fieldManager=a`,
      { apiVersion: "v1", kind: "Endpoints", metadata },
      type,
    );
    expect(code).toBe(201);
    expect(JSON.stringify(body)).not.toContain(time);
  }
});

test("a write to a ServiceCIDR ignores its status (kubernetes#137715)", async () => {
  const path = await create("/apis/networking.k8s.io/v1/servicecidrs", {
    spec: { cidrs: ["10.9.0.0/24"] },
  });
  const { code, body } = await patch(path, {
    status: { conditions: [{ type: "Mine", status: "True" }] },
  });
  expect([code, body.status?.conditions]).toEqual([200, undefined]);
});

test("a cluster IP of a /64 is within it (kubernetes#134193)", async () => {
  await using ipv6 = await startApiServer({
    serviceCidr: "fd00:1:2:3::/64",
    advertiseAddress: "2001:db8::1",
  });
  for (let i = 0; i < 10; i++) {
    const { body } = await ipv6.call("POST", `${CORE}/services`, {
      metadata: { name: `s${i}` },
      spec: { ports: [{ port: 80 }] },
    });
    expect(body.spec.clusterIP).toStartWith("fd00:1:2:3:");
  }
});

test("a mutating policy applies to a pod with duplicate variables, in a new namespace (kubernetes#135560, #135359)", async () => {
  const policies = "/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolic";
  const resourceRules = [
    { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: ["pods"] },
  ];
  const expression = "Object{spec: Object.spec{hostname: namespaceObject.metadata.name}}";
  const policy = await create(`${policies}ies`, {
    spec: {
      matchConstraints: { resourceRules },
      reinvocationPolicy: "Never",
      mutations: [{ patchType: "ApplyConfiguration", applyConfiguration: { expression } }],
    },
  });
  await create(`${policies}ybindings`, { spec: { policyName: policy.split("/").at(-1) } });
  const env = [
    { name: "A", value: "1" },
    { name: "A", value: "2" },
  ];
  const { body } = await post(`${await create("/api/v1/namespaces")}/pods`, {
    spec: { containers: [{ name: "c", image: "i", env }] },
  });
  await s.call("DELETE", policy);
  expect(body).toMatchObject({
    spec: { hostname: body.metadata.namespace, containers: [{ env }] },
  });
});

const PODS = `${CORE}/pods`;
const plainPod = withResources({});

test.each<
  [
    what: string,
    path: string,
    created: object,
    subresource: string,
    change: object,
    error: string | undefined,
  ]
>([
  [
    "a large UID in a status (kubernetes#138574)",
    PODS,
    plainPod,
    "/status",
    {
      status: { containerStatuses: [{ name: "c", user: { linux: { uid: 2 ** 32 - 1, gid: 0 } } }] },
    },
    undefined,
  ],
  [
    "a claim's name in a status (kubernetes#137321)",
    PODS,
    { spec: { ...plainPod.spec, resourceClaims: [{ name: "a", resourceClaimTemplateName: "a" }] } },
    "/status",
    { status: { resourceClaimStatuses: [{ name: "a", resourceClaimName: "_" }] } },
    "[0].resourceClaimName",
  ],
  [
    "a changed attachRequired (kubernetes#141597)",
    "/apis/storage.k8s.io/v1/csidrivers",
    { spec: {} },
    "",
    { spec: { attachRequired: false } },
    "spec.attachRequired",
  ],
  [
    "a long attach error (kubernetes#136436)",
    "/apis/storage.k8s.io/v1/volumeattachments",
    { spec: { attacher: "a", nodeName: "n", source: { persistentVolumeName: "v" } } },
    "/status",
    { status: { attachError: { message: "x".repeat(2000) } } },
    "1024",
  ],
])("%s is validated", async (_, path, created, subresource, change, error) => {
  const response = await patch((await create(path, created)) + subresource, change);
  expect(errorOf(response)).toEqual(error && expect.stringContaining(error));
});

test("a Binding's labels are validated (kubernetes#143312)", async () => {
  const pod = await create(PODS, plainPod);
  const metadata = { name: pod.split("/").at(-1), labels: { "a b": "c" } };
  const binding = { apiVersion: "v1", kind: "Binding", metadata, target: { name: "n" } };
  expect(errorOf(await s.call("POST", `${pod}/binding`, binding))).toContain("metadata.labels");
});

test("too many exit codes are counted in items (kubernetes#137136)", async () => {
  const exitCodes = { operator: "In", values: Array.from({ length: 256 }, (_, i) => i) };
  const container = {
    name: "c",
    image: "i",
    restartPolicy: "Never",
    restartPolicyRules: [{ action: "Restart", exitCodes }],
  };
  expect(errorOf(await post(PODS, { spec: { containers: [container] } }))).toContain("255 items");
});

test("a user with 600 groups can be impersonated (kubernetes#142607)", async () => {
  const groups = ["system:masters", ...Array.from({ length: 600 }, (_, i) => `g${i}`)];
  const { hostname, port } = new URL(s.server);
  const socket = connect({
    host: hostname,
    port: Number(port),
    ca: s.ca,
    cert: s.admin.cert,
    key: s.admin.key,
  });
  const headers = groups.map((name) => `Impersonate-Group: ${name}\r\n`).join("");
  socket.write(`GET ${CORE} HTTP/1.1\r\nHost: a\r\nImpersonate-User: u\r\n${headers}\r\n`);
  const [response] = await once(socket, "data");
  socket.destroy();
  expect(String(response)).toStartWith("HTTP/1.1 200");
});

test("the last line of YAML needs no newline (kubernetes#142527)", async () => {
  const value = "x".repeat(4096 - "  a: ".length);
  const response = await fetch(`${s.server}${CORE}/configmaps`, {
    method: "POST",
    headers: { "content-type": "application/yaml" },
    body: `metadata: {name: yaml}\ndata:\n  a: ${value}`,
    tls: { ca: s.ca, cert: s.admin.cert, key: s.admin.key },
  });
  expect(await response.json()).toMatchObject({ data: { a: value } });
});

test("a custom resource has map lists with three keys, empty lists, and a status that owns no metadata (kubernetes#140386, #135391, #140294, #137689)", async () => {
  const keys = ["a", "b", "c"];
  const items = {
    type: "object",
    required: keys,
    properties: Object.fromEntries(keys.map((key) => [key, { type: "integer" }])),
  };
  const list = {
    type: "array",
    maxItems: 9,
    items,
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": keys,
    "x-kubernetes-validations": [{ rule: "self + self == self" }],
  };
  const openAPIV3Schema = {
    type: "object",
    required: ["list"],
    properties: { list, spec: items, status: items },
  };
  await s.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    metadata: { name: "things.example.com" },
    spec: {
      group: "example.com",
      scope: "Cluster",
      names: { kind: "Thing", plural: "things" },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          subresources: { status: {} },
          schema: { openAPIV3Schema },
        },
      ],
    },
  });
  const apply = (suffix: string, fields: object) =>
    s.call(
      "PATCH",
      `/apis/example.com/v1/things/t${suffix}`,
      { apiVersion: "example.com/v1", kind: "Thing", metadata: { name: "t" }, ...fields },
      APPLY,
    );
  const item = { a: 1, b: 2, c: 3 };
  await until(
    "the CRD is served",
    async () => (await s.call("GET", "/apis/example.com/v1/things")).code === 200,
  );
  expect((await apply("?fieldManager=a", { list: [], spec: item })).body.list).toEqual([]);
  expect(
    errorOf(await apply("?fieldManager=a", { list: [item, { ...item, c: 4 }] })),
  ).toBeUndefined();
  const { body } = await apply("/status?fieldManager=b", {
    metadata: { name: "t", labels: { a: "b" } },
    status: item,
  });
  expect(JSON.stringify(body.metadata.managedFields)).not.toContain("f:labels");
});

test("an eviction names the failure of its budget's controller (kubernetes#133097)", async () => {
  const pod = await create(`${CORE}/pods`, withResources({}));
  await patch(`${pod}/status`, {
    status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
  });
  const budget = await create(`${group("policy/v1")}/poddisruptionbudgets`, {
    spec: { selector: {}, maxUnavailable: 1 },
  });
  const condition = {
    type: "DisruptionAllowed",
    status: "False",
    reason: "SyncFailed",
    message: "found no controllers",
    lastTransitionTime: "2026-01-01T00:00:00Z",
  };
  await patch(`${budget}/status`, { status: { observedGeneration: 1, conditions: [condition] } });
  const { body } = await s.call("POST", `${pod}/eviction`, {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { name: pod.split("/").at(-1) },
  });
  expect(body.details.causes[0].message).toContain("failed sync: found no controllers");
});

test("a running Job's startTime is immutable (kubernetes#136585)", async () => {
  const job = await create(`${group("batch/v1")}/jobs`, workload("Job", "w"));
  const startAt = (startTime: string) => patch(`${job}/status`, { status: { startTime } });
  await startAt("2026-01-01T00:00:00Z");
  expect(errorOf(await startAt("2026-01-02T00:00:00Z"))).toContain("immutable");
});

test.each<[what: string, spec: object, error: string]>([
  [
    "an unknown restart action (kubernetes#137369)",
    {
      initContainers: [
        {
          name: "i",
          image: "i",
          restartPolicy: "Never",
          restartPolicyRules: [{ action: "Stop", exitCodes: { operator: "In", values: [1] } }],
        },
      ],
    },
    '"RestartAllContainers"',
  ],
  [
    "an init container that restarts for a resize (kubernetes#137458)",
    {
      initContainers: [
        {
          name: "i",
          image: "i",
          resizePolicy: [{ resourceName: "cpu", restartPolicy: "RestartContainer" }],
        },
      ],
    },
    "resizePolicy",
  ],
  [
    "a tiny negative request (kubernetes#138510)",
    withResources({ requests: { cpu: "-1e-30" } }).spec,
    "greater than or equal to 0",
  ],
])("a pod with %s is invalid", async (_, spec, error) => {
  expect(
    errorOf(await post(`${CORE}/pods`, { spec: { ...withResources({}).spec, ...spec } })),
  ).toContain(error);
});

test("admission looks for no RuntimeClass with an empty name (kubernetes#140108)", async () => {
  const response = await post(`${CORE}/pods`, {
    spec: { ...withResources({}).spec, runtimeClassName: "" },
  });
  expect(response.code).not.toBe(403);
});

test("deeply nested JSON does not crash the server (kubernetes#134381)", async () => {
  const revision = await create(`${group("apps/v1")}/controllerrevisions`, {
    revision: 1,
    data: { a: 1 },
  });
  const data = Array.from({ length: 2000 }).reduce((inner) => ({ a: inner }), {});
  expect(
    (await s.call("PATCH", revision, { data }, "application/merge-patch+json")).code,
  ).toBeWithin(400, 500);
});

test("an update of a Role or a PVC reports each error once (kubernetes#132550, #132549)", async () => {
  const role = await create(`${group("rbac.authorization.k8s.io/v1")}/roles`);
  const claim = await create(`${CORE}/persistentvolumeclaims`, { spec: claimSpec });
  for (const [path, change] of [
    [role, { rules: [{}] }],
    [claim, { spec: { accessModes: ["x"] } }],
  ] as const) {
    const causes: string[] = (await patch(path, change)).body.details.causes.map((cause: object) =>
      JSON.stringify(cause),
    );
    expect(causes).toEqual([...new Set(causes)]);
  }
});

test("the fields of DRA features that are off are dropped (kubernetes#132927, #134962, #134964)", async () => {
  await using older = await startApiServer({ kubernetesVersion: "1.35" });
  const metadata = { name: "a" };
  const requests = [
    { name: "r", exactly: { deviceClassName: "a", tolerations: [{ operator: "Exists" }] } },
  ];
  const constraints = [{ matchAttribute: "a.test/a", distinctAttribute: "a.test/b" }];
  const claim = await older.call("POST", `${group("resource.k8s.io/v1")}/resourceclaims`, {
    metadata,
    spec: { devices: { requests, constraints } },
  });
  const slice = await older.call("POST", SLICES, {
    metadata,
    ...sliceOf({ bindingConditions: ["a"], bindingFailureConditions: ["b"] }),
  });
  expect([claim.code, slice.code]).toEqual([201, 201]);
  expect(JSON.stringify([claim.body.spec, slice.body.spec])).not.toMatch(
    /tolerations|distinct|binding/,
  );
});
