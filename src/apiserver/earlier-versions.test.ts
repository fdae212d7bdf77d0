// What changed from 1.33 to 1.34 and 1.35. The outcomes of the first two are those of
// kube-apiserver 1.33.4 and 1.34.3.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import { certificateSigningRequest } from "../api/kinds/certificates/certificate-signing-request.ts";
import { Errors } from "../api/validation/errors.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";
import { until } from "../testing/until.ts";
import { AUTOUPDATE } from "./fairness/defaults.ts";
import { send, types } from "./testing/raw-requests.ts";

const versions = ["1.33", "1.34", "1.35"] as const;
const servers: TestApiServer[] = [];

beforeAll(async () => {
  for (const kubernetesVersion of versions)
    servers.push(
      await startApiServer({ kubernetesVersion, disabledAdmission: ["ServiceAccount"] }),
    );
});
afterAll(async () => {
  for (const s of servers) await s[Symbol.asyncDispose]();
});

/**
 * The versions, such as "1.33 1.34", in which the code, warnings or body of a response have a text.
 */
async function where(
  text: string,
  request: (s: TestApiServer) => ReturnType<typeof send>,
): Promise<string> {
  const responses = await Promise.all(servers.map(request));
  const texts = responses.map(({ code, warnings, text: body }) =>
    `${code} ${warnings} ${body}`.replaceAll("\\", ""),
  );
  return versions.filter((_, i) => texts[i]!.includes(text)).join(" ");
}

const collection = (plural: string, group?: string): string =>
  `${group ? `/apis/${group}` : "/api"}/v1/namespaces/default/${plural}`;
const PODS = collection("pods");
const CLAIMS = collection("resourceclaims", "resource.k8s.io");
const SETS = collection("statefulsets", "apps");
const JOBS = collection("jobs", "batch");
const SERVICES = collection("services");
const SLICES = "/apis/resource.k8s.io/v1/resourceslices";
const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const WEBHOOKS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
const LONG = "a".repeat(64);

const pod = (container: object = {}, spec: object = {}) => ({
  spec: { containers: [{ name: "c", image: "i", ...container }], ...spec },
});
const workload = (template: object, spec: object = {}) => ({
  spec: {
    selector: { matchLabels: { a: "a" } },
    template: { metadata: { labels: { a: "a" } }, ...template },
    ...spec,
  },
});
const job = { spec: { template: pod({}, { restartPolicy: "Never" }) } };
const storage = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1" } } };
const service = (spec: object) => ({ spec: { ports: [{ port: 1 }], ...spec } });
const slice = (spec: object) => ({
  spec: { driver: "d", allNodes: true, pool: { name: "p", resourceSliceCount: 1 }, ...spec },
});
const request = { name: "r", exactly: { deviceClassName: "c" } };
const claim = (devices: object) => ({ spec: { devices: { requests: [request], ...devices } } });
const definition = (plural: string, spec: object) => ({
  metadata: { name: `${plural}.example.com` },
  spec: {
    group: "example.com",
    scope: "Cluster",
    names: { plural, kind: plural.toUpperCase() },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: "object", properties: { spec } } },
      },
    ],
  },
});
const withRule = (rule: object) =>
  definition("as", { type: "string", maxLength: 1, "x-kubernetes-validations": [rule] });

test.each<[text: string, versions: string, path: string, body: object]>([
  ['"creationTimestamp":null', "1.33", collection("deployments", "apps"), workload(pod())],
  ['"devices":null', "1.34", SLICES, slice({})],
  [
    "no more than 63 characters",
    "1.33 1.34",
    PODS,
    { ...pod(), metadata: { name: "a", labels: { a: LONG } } },
  ],
  [
    "a qualified name must consist",
    "1.33 1.34",
    PODS,
    { ...pod(), metadata: { name: "a", labels: { "a/b/c": "a" } } },
  ],
  [
    "uid must not be empty",
    "1.33",
    PODS,
    { ...pod(), metadata: { name: "a", ownerReferences: [{}] } },
  ],
  ["may not be set for non-init containers", "1.33", PODS, pod({ restartPolicy: "Never" })],
  [
    '"image":"i","resources":{},"restartPolicy":"Never"',
    "1.35",
    PODS,
    pod({ restartPolicy: "Never" }),
  ],
  [
    'supported values: "Always"]',
    "1.33",
    PODS,
    pod({ image: "" }, { initContainers: [{ name: "i", image: "i", restartPolicy: "Never" }] }),
  ],
  ["or `fileKeyRef`", "1.35", PODS, pod({ env: [{ name: "a", valueFrom: {} }] })],
  ["`pod.Spec.HostUsers`", "1.33", PODS, pod({}, { hostUsers: false, hostPID: true })],
  [
    "volumeDevices: Forbidden",
    "1.34 1.35",
    PODS,
    pod({ volumeDevices: [{ name: "a", devicePath: "/a" }] }, { hostUsers: false }),
  ],
  ['"f:requests"', "1.34 1.35", PODS, pod({}, { resources: { limits: { cpu: "1" } } })],
  ['unknown field "spec.hostnameOverride"', "1.33", PODS, pod({}, { hostnameOverride: "a" })],
  [
    'csi.driver: Invalid value: ""',
    "1.33 1.34",
    PODS,
    pod({}, { volumes: [{ name: "a", csi: {} }] }),
  ],
  [
    'name: Invalid value: ""',
    "1.33 1.34",
    "/apis/storage.k8s.io/v1/csinodes",
    { spec: { drivers: [{ nodeID: "a" }] } },
  ],
  ["image: Required value", "1.34 1.35", SETS, workload(pod({ image: "" }))],
  [
    "volumeClaimTemplates[0].spec",
    "1.34 1.35",
    SETS,
    workload(pod(), { volumeClaimTemplates: [{ metadata: { name: "a" } }] }),
  ],
  [
    "must specify API group",
    "1.34 1.35",
    collection("horizontalpodautoscalers", "autoscaling"),
    { spec: { maxReplicas: 1, scaleTargetRef: { kind: "Deployment", name: "a" } } },
  ],
  [
    "is ignored for headless services",
    "1.34 1.35",
    SERVICES,
    service({ clusterIP: "None", loadBalancerIP: "192.0.2.1" }),
  ],
  [
    '"PreferClose" is deprecated',
    "1.35",
    SERVICES,
    service({ trafficDistribution: "PreferClose" }),
  ],
  [
    'Unsupported value: "PreferSameNode"',
    "1.33",
    SERVICES,
    service({ trafficDistribution: "PreferSameNode" }),
  ],
  [
    "serviceAccountTokenInSecrets is unset",
    "1.35",
    "/apis/storage.k8s.io/v1/csidrivers",
    { spec: { tokenRequests: [{ audience: "a" }] } },
  ],
  [
    "tolerations.tolerations[0].effect",
    "1.33 1.34",
    "/apis/node.k8s.io/v1/runtimeclasses",
    { handler: "a", scheduling: { tolerations: [{ effect: "a" }] } },
  ],
  [
    "type must be 'Exempt'",
    "1.33",
    "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations",
    { spec: { type: "Exempt" } },
  ],
  ["requests[1].name: Duplicate value", "1.34", CLAIMS, claim({ requests: [request, request] })],
  [
    "must evaluate to bool",
    "1.34",
    CLAIMS,
    claim({
      requests: [{ ...request, firstAvailable: [{ selectors: [{ cel: { expression: "1" } }] }] }],
    }),
  ],
  ["must include a domain", "1.34", CLAIMS, claim({ constraints: [{ matchAttribute: "a" }] })],
  [
    "Required value: the name must not be empty",
    "1.34",
    CLAIMS,
    claim({ constraints: [{ matchAttribute: "a/" }] }),
  ],
  [
    "Required value: exactly one value",
    "1.34",
    SLICES,
    slice({ devices: [{ name: "a", attributes: { a: {} } }] }),
  ],
  [
    '"distinctAttribute":"a/b"',
    "1.34",
    CLAIMS,
    claim({ constraints: [{ distinctAttribute: "a/b" }] }),
  ],
  [
    '"tolerations":[',
    "1.34",
    CLAIMS,
    claim({ requests: [{ name: "r", exactly: { deviceClassName: "c", tolerations: [{}] } }] }),
  ],
  ["BestEffort", "1.33", PODS, pod({}, { resources: { limits: { cpu: "1" } } })],
  [
    'kubernetes.io/c":"unconfined"',
    "1.33",
    PODS,
    pod({}, { securityContext: { appArmorProfile: { type: "Unconfined" } } }),
  ],
  [
    '"volumeMounts"',
    "1.35",
    PODS,
    pod(
      { volumeMounts: [{ name: "a", mountPath: "/a" }] },
      { volumes: [{ name: "a", image: { reference: "i" } }] },
    ),
  ],
  [
    "matchLabelKeys[0]: Invalid",
    "1.33",
    PODS,
    pod({}, { topologySpreadConstraints: [{ matchLabelKeys: ["/"] }] }),
  ],
  [
    '"f:pullPolicy"',
    "1.35",
    PODS,
    pod({}, { volumes: [{ name: "a", image: { reference: "i" } }] }),
  ],
  [
    '"volumeAttributesClassName":"a"',
    "1.33 1.34 1.35",
    SETS,
    workload(pod(), {
      volumeClaimTemplates: [
        { metadata: { name: "a" }, spec: { ...storage, volumeAttributesClassName: "a" } },
      ],
    }),
  ],
  [
    '"currentVolumeAttributesClassName":"a","modifyVolumeStatus"',
    "1.33 1.34 1.35",
    SETS,
    workload(pod(), {
      volumeClaimTemplates: [
        {
          metadata: { name: "a" },
          spec: storage,
          status: {
            currentVolumeAttributesClassName: "a",
            modifyVolumeStatus: { status: "Pending" },
          },
        },
      ],
    }),
  ],
  [
    '"volumeAttributesClassName":"b"',
    "1.33 1.34 1.35",
    "/apis/storage.k8s.io/v1/volumeattachments",
    {
      spec: {
        attacher: "a",
        nodeName: "n",
        source: {
          inlineVolumeSpec: {
            accessModes: ["ReadWriteOnce"],
            csi: { driver: "a", volumeHandle: "a" },
            volumeAttributesClassName: "b",
          },
        },
      },
    },
  ],
  [
    "volumeAttributesClassName: Invalid",
    "1.34 1.35",
    PODS,
    pod(
      {},
      {
        volumes: [
          {
            name: "a",
            ephemeral: {
              volumeClaimTemplate: { spec: { ...storage, volumeAttributesClassName: "/" } },
            },
          },
        ],
      },
    ),
  ],
  ["service name is required", "1.33", WEBHOOKS, { webhooks: [{ clientConfig: { service: {} } }] }],
  [
    "service namespace is required",
    "1.33",
    WEBHOOKS,
    { webhooks: [{ clientConfig: { service: {} } }] },
  ],
  ["cannot be empty", "1.33", PODS, pod({}, { os: {} })],
  ["is '_?[a-z0-9]", "1.34 1.35", PODS, pod({}, { dnsConfig: { searches: ["*"] } })],
  [
    "kind is required",
    "1.33",
    "/apis/networking.k8s.io/v1/ingressclasses",
    { spec: { parameters: {} } },
  ],
  [
    "not a valid CEL identifier",
    "1.33",
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
    { spec: { variables: [{ name: "/", expression: "1" }] } },
  ],
  [
    "onPodConditions[0].status: Required",
    "1.33",
    collection("cronjobs", "batch"),
    {
      spec: { jobTemplate: { spec: { podFailurePolicy: { rules: [{ onPodConditions: [{}] }] } } } },
    },
  ],
  [
    "kind: Required value: must not be empty",
    "1.33",
    CRDS,
    definition("as", {
      type: "object",
      "x-kubernetes-embedded-resource": true,
      "x-kubernetes-preserve-unknown-fields": true,
      default: {},
    }),
  ],
  [
    "undeclared reference to 'isSemver'",
    "1.33",
    CRDS,
    definition("as", { type: "string", "x-kubernetes-validations": [{ rule: "isSemver(self)" }] }),
  ],
  [
    "undeclared reference to 'distinct'",
    "1.33 1.34",
    CRDS,
    withRule({ rule: "[self].distinct() == [self]" }),
  ],
  [
    "undeclared reference to 'sortBy'",
    "1.33 1.34",
    CRDS,
    withRule({ rule: "[self].sortBy(x, x) == [self]" }),
  ],
  ["fieldPath must be a valid path", "1.33", CRDS, withRule({ rule: "true", fieldPath: ".a" })],
  [
    "schemas are required",
    "1.33",
    CRDS,
    { spec: { ...definition("as", {}).spec, versions: [{ name: "v1" }] } },
  ],
  [
    "scheduling.tolerations[1]: Duplicate value",
    "1.33 1.34 1.35",
    "/apis/node.k8s.io/v1/runtimeclasses",
    { handler: "a", scheduling: { tolerations: [{ key: "a" }, { key: "a" }] } },
  ],
  [
    '"f:pullPolicy"',
    "1.35",
    SETS,
    workload(pod({}, { volumes: [{ name: "a", image: { reference: "i" } }] })),
  ],
  [
    '"f:creationTimestamp"',
    "1.33",
    PODS,
    pod({}, { volumes: [{ name: "a", ephemeral: { volumeClaimTemplate: { spec: storage } } }] }),
  ],
  ['"f:creationTimestamp"', "", SETS, workload(pod())],
  ["unrecognized format", "1.34 1.35", CRDS, definition("as", { type: "string", format: "a" })],
  [
    "unrecognized format",
    "1.34",
    CRDS,
    definition("as", { type: "string", format: "k8s-short-name" }),
  ],
  [
    "message must not contain",
    "1.33",
    CRDS,
    definition("as", {
      type: "string",
      "x-kubernetes-validations": [{ rule: "true", message: "a\nb" }],
    }),
  ],
])("%s is in the response to a create in %s", async (text, expected, path, body) => {
  const create = (s: TestApiServer) =>
    send(s, {
      method: "POST",
      path: `${path}?dryRun=All`,
      body: { metadata: { name: "a" }, ...body },
    });
  expect(await where(text, create)).toBe(expected);
});

const [ownMetadata, allocatable] = [
  { metadata: { labels: { a: "a" } } },
  { name: "d", nodeID: "n", allocatable: { count: 1 } },
];

test.each<
  [text: string, versions: string, path: string, body: object, subresource: string, patch: object]
>([
  [
    "is immutable",
    "1.33 1.34",
    "/apis/storage.k8s.io/v1/csinodes",
    { spec: { drivers: [{ name: "d", nodeID: "n" }] } },
    "",
    { spec: { drivers: [allocatable] } },
  ],
  [
    "deviceClassName: Required value",
    "1.34",
    CLAIMS,
    claim({}),
    "",
    claim({ requests: [{ name: "r", exactly: {} }] }),
  ],
  [
    "compilation failed",
    "1.34",
    CLAIMS,
    claim({}),
    "",
    claim({
      requests: [{ name: "r", exactly: { deviceClassName: "c", selectors: [{ cel: {} }] } }],
    }),
  ],
  [
    '"observedGeneration":1',
    "1.34 1.35",
    PODS,
    pod(),
    "/status",
    { status: { observedGeneration: 1 } },
  ],
  [
    "resources cannot be resized",
    "1.34",
    PODS,
    pod({}, { resources: { limits: { cpu: "1" } } }),
    "/resize",
    pod({ resources: { limits: { cpu: "1" } } }),
  ],
  [
    "status.allocatedResourceStatus:",
    "1.33",
    collection("persistentvolumeclaims"),
    { spec: storage },
    "/status",
    { status: { allocatedResourceStatuses: { storage: "a" } } },
  ],
  [
    'allocationTimestamp":"',
    "1.35",
    CLAIMS,
    claim({}),
    "/status",
    { status: { allocation: { allocationTimestamp: "2020-01-01T00:00:00Z" } } },
  ],
  [
    'attacher: Invalid value: ""',
    "",
    "/apis/storage.k8s.io/v1/volumeattachments",
    { spec: { attacher: "a", nodeName: "n", source: { persistentVolumeName: "v" } } },
    "",
    { spec: { attacher: null } },
  ],
  [
    "reason: Required value: must be set",
    "1.33",
    collection("poddisruptionbudgets", "policy"),
    { spec: {} },
    "/status",
    { status: { conditions: [{}] } },
  ],
  [
    "completionTime cannot be set before startTime",
    "1.33",
    JOBS,
    job,
    "/status",
    { status: { startTime: "2021-01-01T00:00:00Z", completionTime: "2020-01-01T00:00:00Z" } },
  ],
  [
    "uncountedTerminatedPods needs to be empty",
    "1.33",
    JOBS,
    job,
    "/status",
    {
      status: {
        conditions: [{ type: "Failed", status: "True" }],
        uncountedTerminatedPods: { failed: ["a"] },
      },
    },
  ],
  [
    "63 characters",
    "1.33 1.34",
    SETS,
    workload(pod()),
    "/scale",
    { metadata: { labels: { a: LONG } } },
  ],
  ['"f:labels"', "1.34", CLAIMS, claim({}), "/status", ownMetadata],
])(
  "%s is in the response to a patch in %s",
  async (text, expected, path, body, subresource, patch) => {
    const name = `a${Bun.hash.crc32(text)}`;
    const change = async (s: TestApiServer) => {
      await s.call("POST", path, { metadata: { name }, ...body });
      return send(s, {
        method: "PATCH",
        path: `${path}/${name}${subresource}`,
        type: types.merge,
        body: patch,
      });
    };
    expect(await where(text, change)).toBe(expected);
  },
);

test("a pod gets the labels of its Binding and its node's topology from 1.35", async () => {
  const bind = async (s: TestApiServer) => {
    await s.call("POST", "/api/v1/nodes", {
      metadata: { name: "n", labels: { "topology.kubernetes.io/zone": "z" } },
    });
    await s.call("POST", PODS, { metadata: { name: "bound" }, ...pod() });
    await s.call("POST", `${PODS}/bound/binding`, {
      metadata: { name: "bound", labels: { a: "a" } },
      target: { name: "n" },
    });
    return send(s, { method: "GET", path: `${PODS}/bound` });
  };
  expect(await where('"labels":{"a":"a","topology.kubernetes.io/zone":"z"}', bind)).toBe("1.35");
  expect(await where('"labels"', (s) => send(s, { method: "GET", path: `${PODS}/bound` }))).toBe(
    "1.35",
  );
});

test.each([
  ["controller.kubernetes.io/pod-deletion-cost", "a", "1.33 1.34"],
  ["container.apparmor.security.beta.kubernetes.io/c", "unconfined", ""],
  ["seccomp.security.alpha.kubernetes.io/pod", "b", ""],
])("a Binding with the annotation %s=%s is accepted in '%s'", async (key, value, expected) => {
  const bind = async (s: TestApiServer) => {
    await s.call("POST", PODS, { metadata: { name: value }, ...pod() });
    const body = {
      metadata: { name: value, annotations: { [key]: value } },
      target: { name: "n" },
    };
    return send(s, { method: "POST", path: `${PODS}/${value}/binding`, body });
  };
  expect(await where('"code":201', bind)).toBe(expected);
});

test("the table of ServiceAccounts counts their Secrets until 1.34", async () => {
  const headers = { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" };
  expect(
    await where('"Secrets"', (s) =>
      send(s, { method: "GET", path: collection("serviceaccounts"), headers }),
    ),
  ).toBe("1.33 1.34");
});

test("an exec over a WebSocket needs the create verb from 1.35", async () => {
  const RBAC = "/apis/rbac.authorization.k8s.io/v1";
  const [metadata, rules] = [
    { name: "getter" },
    [{ apiGroups: [""], resources: ["pods/exec"], verbs: ["get"] }],
  ];
  const binding = {
    metadata,
    roleRef: { kind: "ClusterRole", name: "getter" },
    subjects: [{ kind: "User", name: "getter" }],
  };
  const upgrade = {
    upgrade: "websocket",
    connection: "Upgrade",
    "sec-websocket-version": "13",
    "sec-websocket-key": "AAAAAAAAAAAAAAAAAAAAAA==",
  };
  const exec = async (s: TestApiServer) => {
    await s.call("POST", `${RBAC}/clusterroles`, { metadata, rules });
    await s.call("POST", `${RBAC}/clusterrolebindings`, binding);
    const admin = s.pki.leaf({ name: "getter", commonName: "getter" });
    return send(
      { ...s, admin },
      { method: "GET", path: `${PODS}/absent/exec?command=id&stdout=1`, headers: upgrade },
    );
  };
  expect(await Promise.all(servers.map(async (s) => (await exec(s)).code))).toEqual([
    404, 404, 403,
  ]);
});

test("1.33 has no streaming lists", async () => {
  const path = `${PODS}?watch=1&sendInitialEvents=true`;
  expect(
    await where("unless the WatchList feature gate", (s) => send(s, { method: "GET", path })),
  ).toBe("1.33");
});

describe("a custom resource", () => {
  const PATH = "/apis/example.com/v1/ports";
  const create =
    (spec: object, metadata: object = {}) =>
    (s: TestApiServer) =>
      send(s, {
        method: "POST",
        path: PATH,
        body: {
          apiVersion: "example.com/v1",
          kind: "PORTS",
          metadata: { name: "a", ...metadata },
          spec,
        },
      });

  beforeAll(async () => {
    const properties = {
      a: { type: "string", maxLength: 1 },
      b: { type: "string" },
      c: { type: "integer" },
      d: { type: "string", "x-kubernetes-validations": [{ rule: "self.lastIndexOf('a') == -1" }] },
      replicas: { type: "number" },
    };
    const spec = {
      type: "object",
      properties,
      "x-kubernetes-validations": [{ rule: "!has(self.b)", message: "no b" }],
    };
    const ports = definition("ports", spec);
    const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };
    Object.assign(ports.spec.versions[0]!, { subresources: { scale } });
    for (const s of servers) {
      await s.call("POST", CRDS, ports);
      await until("the CRD", async () => (await s.call("GET", PATH)).code === 200);
    }
  });

  test("that fails a rule is shown as its type until 1.34", async () =>
    expect(await where('Invalid value: "object": no b', create({ b: "b" }))).toBe("1.33 1.34"));

  test("has a limit of '1 bytes' in 1.33", async () =>
    expect(await where("more than 1 bytes", create({ a: "aa" }))).toBe("1.33"));

  test("has no integer beyond 64 bits", async () =>
    expect(await where('must be of type integer: "number"', create({ c: 1e19 }))).toBe(
      "1.33 1.34 1.35",
    ));

  test("has no replicas beyond 64 bits, which the error prints as Go does", async () =>
    expect(
      await where("1e+19 is of the type float64, expected int64", create({ replicas: 1e19 })),
    ).toBe("1.33 1.34 1.35"));

  test("fails a rule that calls lastIndexOf on an empty string in 1.33", async () =>
    expect(await where("index out of range: -1", create({ d: "" }))).toBe("1.33"));

  test("of a terminating CRD is refused with 405 in 1.33", async () => {
    for (const s of servers) {
      await create({}, { name: "held", finalizers: ["example.com/a"] })(s);
      await s.call("DELETE", `${CRDS}/ports.example.com`);
      await until(
        "the deletion",
        async () => (await s.call("GET", `${PATH}/held`)).body.metadata.deletionTimestamp,
      );
    }
    expect(await Promise.all(servers.map(async (s) => (await create({})(s)).code))).toEqual([
      405, 403, 403,
    ]);
  });
});

test("an apply can omit the name of an image pull secret", async () => {
  const body = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "applied" },
    ...pod({}, { imagePullSecrets: [{}] }),
  };
  const apply = (s: TestApiServer) =>
    send(s, { method: "PATCH", path: `${PODS}/applied?fieldManager=a`, type: types.apply, body });
  expect(await where('"k:{"name":""}"', apply)).toBe("1.33 1.34 1.35");
});

test("an apply needs each key of a list element in 1.33", async () => {
  const body = { apiVersion: "v1", kind: "ServiceAccount", metadata: { name: "a" }, secrets: [{}] };
  const path = `${collection("serviceaccounts")}/a?fieldManager=a`;
  const apply = (s: TestApiServer) => send(s, { method: "PATCH", path, type: types.apply, body });
  expect(await where('omits key field "name"', apply)).toBe("1.33");
});

test("a ResourceSlice's null devices have a manager in 1.34, so that applying devices is a conflict", async () => {
  const apply = async (s: TestApiServer) => {
    await s.call("POST", `${SLICES}?fieldManager=a`, {
      metadata: { name: "emptied" },
      ...slice({ devices: [{ name: "a" }] }),
    });
    await s.call(
      "PATCH",
      `${SLICES}/emptied?fieldManager=b`,
      { spec: { devices: null } },
      types.merge,
    );
    const body = {
      apiVersion: "resource.k8s.io/v1",
      kind: "ResourceSlice",
      spec: { devices: [{ name: "c" }] },
    };
    return send(s, {
      method: "PATCH",
      path: `${SLICES}/emptied?fieldManager=c`,
      type: types.apply,
      body,
    });
  };
  expect(await where('conflict with "b"', apply)).toBe("1.34");
});

test("lastIndexOf fails on an empty string in the policies and webhooks of 1.33", async () => {
  const GROUP = "/apis/admissionregistration.k8s.io/v1";
  const [metadata, expression] = [
    { name: "a" },
    "object.metadata.name.substring(1).lastIndexOf('a') == 0",
  ];
  const rulesFor = (resource: string) => [
    { apiGroups: [""], apiVersions: ["v1"], operations: ["CREATE"], resources: [resource] },
  ];
  const webhook = {
    name: "a.example.com",
    clientConfig: { url: "https://127.0.0.1:1" },
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    rules: rulesFor("limitranges"),
    matchConditions: [{ name: "a", expression }],
  };
  const create = (plural: string) => (s: TestApiServer) =>
    send(s, { method: "POST", path: `${collection(plural)}?dryRun=All`, body: { metadata } });
  for (const s of servers) {
    await s.call("POST", `${GROUP}/validatingwebhookconfigurations`, {
      metadata,
      webhooks: [webhook],
    });
    const spec = {
      matchConstraints: { resourceRules: rulesFor("resourcequotas") },
      validations: [{ expression }],
    };
    await s.call("POST", `${GROUP}/validatingadmissionpolicies`, { metadata, spec });
    await s.call("POST", `${GROUP}/validatingadmissionpolicybindings`, {
      metadata,
      spec: { policyName: "a", validationActions: ["Deny"] },
    });
    await until("the policy", async () => (await create("resourcequotas")(s)).code === 422);
  }
  for (const plural of ["resourcequotas", "limitranges"])
    expect(await where("index out of range: -1", create(plural))).toBe("1.33");
});

test("OpenAPI marks a CSR's request as an atomic list until 1.34", async () => {
  const listTypeIn = async (s: TestApiServer) => {
    const { schemas } = (await s.call("GET", "/openapi/v3/apis/certificates.k8s.io/v1")).body
      .components;
    return schemas["io.k8s.api.certificates.v1.CertificateSigningRequestSpec"].properties.request[
      "x-kubernetes-list-type"
    ];
  };
  expect(await Promise.all(servers.map(listTypeIn))).toEqual(["atomic", "atomic", undefined]);
});

test("1.33 has two more FlowSchemas, which an upgrade deletes unless they opt out of updates", async () => {
  const PATH = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
  const codesIn = (s: TestApiServer) =>
    Promise.all(
      ["endpoint-controller", "workload-leader-election"].map(
        async (name) => (await s.call("GET", `${PATH}/${name}`)).code,
      ),
    );
  const store = new MemoryStore();
  {
    await using old = await startApiServer({ store, kubernetesVersion: "1.33" });
    expect(await codesIn(old)).toEqual([200, 200]);
    await old.call(
      "PATCH",
      `${PATH}/endpoint-controller`,
      { metadata: { annotations: { [AUTOUPDATE]: "false" } } },
      types.merge,
    );
  }
  await using upgraded = await startApiServer({ store, kubernetesVersion: "1.34" });
  expect(await codesIn(upgraded)).toEqual([200, 404]);
  expect(await codesIn(servers[1]!)).toEqual([404, 404]);
});

test.each([
  ["", workload(pod())],
  ["/status", workload(pod())],
  ["/scale", {}],
])(
  "an update of a missing object%s with a UID is a conflict in 1.33",
  async (subresource, body) => {
    const put = (uid?: string) => (s: TestApiServer) =>
      send(s, {
        method: "PUT",
        path: `${SETS}/absent${subresource}`,
        body: { metadata: { name: "absent", uid }, ...body },
      });
    expect(await where("UID in precondition: u, UID in object meta: ", put("u"))).toBe("1.33");
    expect(await where('"code":404', put())).toBe("1.33 1.34 1.35");
  },
);

test("the error for a CSR that is approved and denied names the second condition in 1.33", () => {
  const conditions = ["Approved", "Denied"].map((type) => ({ type, status: "True" }));
  const csr = { metadata: {}, spec: { request: "", signerName: "a.b/c" }, status: { conditions } };
  const fieldIn = (version: (typeof versions)[number]) => {
    const errors = new Errors(new FeatureGates({}, version));
    certificateSigningRequest.validate!(csr, errors, { ...csr, status: {} }, "approval");
    return errors.list.find(({ message }) => message.includes("mutually exclusive"))?.field;
  };
  expect(versions.map(fieldIn)).toEqual([
    "status.conditions[1].type",
    "status.conditions",
    "status.conditions",
  ]);
});

test("the error for 2^63 has all of its digits", async () => {
  const create = (s: TestApiServer) =>
    send(s, { method: "POST", path: PODS, body: '{"spec":{"priority":9223372036854775808}}' });
  expect(await where("number 9223372036854775808 into", create)).toBe("1.33 1.34 1.35");
});
