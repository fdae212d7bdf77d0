// Contract tests (see contract.ts) for unusual combinations of fields and requests that randomized
// tests rarely generate.
import { expect, test } from "bun:test";
import type { ManagedFieldsEntry, Status } from "../../api/gen/meta/v1.ts";
import { types } from "./raw-requests.ts";

interface ApiResponse extends Pick<Status, "code" | "message" | "details"> {
  metadata: { generation?: number; managedFields: ManagedFieldsEntry[] };
}

type Call = (method: string, path: string, body?: object, type?: string) => Promise<ApiResponse>;

const collection = (plural: string, group?: string): string =>
  `${group ? `/apis/${group}` : "/api"}/v1/namespaces/kube-node-lease/${plural}`;
const [pods, services, jobs] = [
  collection("pods"),
  collection("services"),
  collection("jobs", "batch"),
];
const container = { name: "c", image: "i" };
const pod = (more?: object): object => ({ spec: { containers: [container], ...more } });
const job = (more: object): object => ({
  spec: {
    template: pod({ restartPolicy: "Never" }),
    completionMode: "Indexed",
    completions: 1,
    ...more,
  },
});
const source = { apiGroup: "a", kind: "A", name: "a" };
const claim = {
  spec: {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "1" } },
    dataSourceRef: source,
  },
};

const rejectedCreates: [message: string, path: string, body: object][] = [
  [
    '"a": supported values: "Failed"$',
    jobs,
    job({ podFailurePolicy: { rules: [] }, podReplacementPolicy: "a" }),
  ],
  [
    "or equal to 10000 when completions",
    jobs,
    job({ completions: 200_000, parallelism: 200_000, backoffLimitPerIndex: 1 }),
  ],
  [
    "Required value: must be a host:port pair",
    pods,
    pod({ volumes: [{ name: "a", quobyte: {} }] }),
  ],
  [
    "pod.spec.resourceClaims which is empty",
    pods,
    pod({ resourceClaims: [{}], resources: { claims: [{ name: "a" }] } }),
  ],
  ['name: Duplicate value: ""', pods, pod({ initContainers: [{}], ephemeralContainers: [{}] })],
  ["resources: Forbidden", pods, pod({ ephemeralContainers: [{ resources: { limits: {} } }] })],
  [
    "if the endpointnamespace is set",
    "/api/v1/persistentvolumes",
    { spec: { glusterfs: { endpointsNamespace: "" } } },
  ],
  [
    "segment.0.: a lowercase",
    "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations",
    { webhooks: [{ clientConfig: { service: { path: "é" } } }] },
  ],
  [
    "must be 256 characters or less",
    "/apis/storage.k8s.io/v1/csinodes",
    { spec: { drivers: [{ nodeID: "é".repeat(129) }] } },
  ],
  [
    "more than 64 bytes",
    "/apis/resource.k8s.io/v1/resourceslices",
    { spec: { devices: [{ attributes: { a: { string: "é".repeat(33) } } }] } },
  ],
  [
    "parameters: Too long",
    "/apis/storage.k8s.io/v1/storageclasses",
    { parameters: { a: "é".repeat(128 * 1024) } },
  ],
  [
    "volumes.1..hostPath.type",
    collection("statefulsets", "apps"),
    {
      spec: {
        volumeClaimTemplates: [claim],
        template: pod({ volumes: [{ name: "a", hostPath: { path: "/", type: "a" } }] }),
      },
    },
  ],
  ["a valid config key", collection("secrets"), { type: "constructor", data: { "?": "" } }],
  [
    "at most 1024 characters",
    collection("events"),
    { eventTime: "2020-01-01T00:00:00.000000Z", message: "é".repeat(513) },
  ],
  ...["validations", "variables", "matchConditions"].map((field): [string, string, object] => [
    `${field}.0..expression: Internal error: program instantiation failed`,
    "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
    { spec: { [field]: [{ expression: "bool('a')" }] } },
  ]),
  [";a valid label must", "/api/v1/nodes", { spec: { taints: [{ value: "<".repeat(64) }] } }],
];

const patches: [
  what: string,
  fields: string[],
  path: string,
  body: object,
  patch: object,
  subresource?: string,
][] = [
  [
    "a gated pod's empty affinity",
    ["spec"],
    pods,
    pod({ schedulingGates: [{ name: "a" }] }),
    { spec: { affinity: {} } },
  ],
  [
    "a forbidden empty list",
    ["spec.resources.claims"],
    pods,
    pod({ resources: {} }),
    { spec: { resources: { claims: [] } } },
  ],
  [
    "a mirror pod's ephemeral container",
    ["[]"],
    pods,
    {
      ...pod({ nodeName: "n" }),
      metadata: { annotations: { "kubernetes.io/config.mirror": "a" } },
    },
    { spec: { ephemeralContainers: [{ ...container, name: "e" }] } },
    "/ephemeralcontainers",
  ],
  [
    "the key toString",
    [],
    collection("configmaps"),
    { binaryData: { a: "" } },
    { data: { toString: "" } },
  ],
  [
    "another address type",
    ["addressType"],
    collection("endpointslices", "discovery.k8s.io"),
    { addressType: "IPv4", endpoints: [{ addresses: ["192.0.2.1"] }] },
    { addressType: "IPv6" },
  ],
  [
    "a load balancer's address",
    [],
    services,
    { spec: { type: "LoadBalancer", ports: [{ port: 1 }] } },
    { status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } } },
    "/status",
  ],
  [
    "a data source's new namespace",
    ["spec"],
    collection("persistentvolumeclaims"),
    claim,
    { spec: { dataSourceRef: { namespace: "a", apiGroup: "/" } } },
  ],
  [
    "a load balancer's status without the Service's type",
    ["status.loadBalancer.ingress[0].ipMode"],
    services,
    { spec: { type: "LoadBalancer", ports: [{ port: 1 }] } },
    { spec: { type: null }, status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } } },
    "/status",
  ],
];

export function rareWrites(call: Call): void {
  let count = 0;
  /** Returns the new object's path. */
  async function create(path: string, body: object): Promise<string> {
    const metadata = { name: `rare${count++}`, ...(body as Partial<ApiResponse>).metadata };
    expect(
      (await call("POST", `${path}?fieldManager=first`, { ...body, metadata })).message,
    ).toBeUndefined();
    return `${path}/${metadata.name}`;
  }
  const patch = (path: string, body: object): Promise<ApiResponse> =>
    call("PATCH", `${path}?fieldManager=second`, body, types.merge);
  const managersOf = ({ metadata }: ApiResponse): unknown[] =>
    metadata.managedFields.map(({ manager }) => manager).sort();

  test.each(rejectedCreates)("a create is rejected with /%s/", async (message, path, body) => {
    expect((await call("POST", path, { metadata: { name: "a" }, ...body })).message).toMatch(
      new RegExp(message),
    );
  });

  for (const [what, fields, path, body, change, subresource = ""] of patches)
    test(`a patch with ${what} has errors in ${fields.join() || "no field"}`, async () => {
      const { code, details } = await patch((await create(path, body)) + subresource, change);
      expect([code, ...new Set(details?.causes?.map(({ field }) => field))]).toEqual([
        fields.length > 0 ? 422 : 200,
        ...fields,
      ]);
    });

  test("an empty list changes the owner of an atomic list or a null, but not of an atomic object", async () => {
    const [roles, rule] = [
      collection("roles", "rbac.authorization.k8s.io"),
      { apiGroups: [""], resources: ["a"], verbs: ["get"] },
    ];
    expect(
      managersOf(
        await patch(await create(roles, { rules: [rule] }), {
          rules: [{ ...rule, resourceNames: [] }],
        }),
      ),
    ).toEqual(["second"]);
    expect(managersOf(await patch(await create(roles, { rules: [] }), { rules: [] }))).toEqual([
      "second",
    ]);
    const budget = await create(collection("poddisruptionbudgets", "policy"), {
      spec: { selector: { matchLabels: { a: "a" } } },
    });
    expect(
      managersOf(await patch(budget, { spec: { selector: { matchExpressions: [] } } })),
    ).toEqual(["first"]);
  });

  test("a Scale is validated as a whole, and an apply drops the second entry that it gave a manager", async () => {
    const path = await create(collection("replicationcontrollers"), {
      metadata: { name: "a" },
      spec: { template: { metadata: { labels: { a: "a" } }, ...pod() } },
    });
    const apply = (subresource: string, body: object): Promise<ApiResponse> =>
      call(
        "PATCH",
        `${path}/${subresource}?fieldManager=second`,
        { ...body, metadata: { name: "a" } },
        types.apply,
      );
    const { details } = await patch(`${path}/scale`, {
      metadata: { labels: { a: "/" } },
      spec: { replicas: -1 },
    });
    const { minor } = (await call("GET", "/version")) as unknown as { minor: string };
    const fields = [...(Number(minor) < 37 ? ["metadata.labels"] : []), "spec.replicas"];
    expect(details).toMatchObject({ kind: "Scale", causes: fields.map((field) => ({ field })) });
    await apply("scale", { apiVersion: "autoscaling/v1", kind: "Scale", spec: { replicas: 1 } });
    expect(
      managersOf(await apply("status", { apiVersion: "v1", kind: "ReplicationController" })),
    ).toEqual(["first", "second"]);
  });

  test("a write to /scale that keeps the replicas drops the time of their manager", async () => {
    const path = await create(collection("replicationcontrollers"), {
      spec: { template: { metadata: { labels: { a: "a" } }, ...pod() } },
    });
    await patch(path, { spec: { replicas: 2 } });
    await patch(`${path}/scale`, {});
    const { managedFields } = (await call("GET", path)).metadata;
    expect(managedFields.filter(({ time }) => !time)).toMatchObject([{ manager: "second" }]);
  });

  test("a binding and an eviction replace their conditions in place", async () => {
    const path = await create(pods, { metadata: { name: "a" }, ...pod() });
    const conditions = ["PodScheduled", "DisruptionTarget", "Ready"].map((type) => ({
      type,
      status: "True",
      lastTransitionTime: "2020-01-01T00:00:00Z",
    }));
    await patch(`${path}/status`, { status: { phase: "Running", conditions } });
    await call("POST", `${path}/binding`, { metadata: { name: "a" }, target: { name: "n" } });
    await call("POST", `${path}/eviction`, {
      apiVersion: "policy/v1",
      kind: "Eviction",
      metadata: { name: "a" },
    });
    expect(await call("GET", path)).toMatchObject({
      metadata: { deletionGracePeriodSeconds: 30 },
      status: { conditions },
    });
  });

  test("an allocation keeps its tolerations, with their default operator", async () => {
    const path = await create(collection("resourceclaims", "resource.k8s.io"), {
      spec: { devices: { requests: [{ name: "a", exactly: { deviceClassName: "a" } }] } },
    });
    const allocated = (toleration: object): object => ({
      status: {
        allocation: {
          devices: {
            results: [
              { request: "a", driver: "a", pool: "a", device: "a", tolerations: [toleration] },
            ],
          },
        },
      },
    });
    expect(await patch(`${path}/status`, allocated({}))).toMatchObject(
      allocated({ operator: "Equal" }),
    );
  });

  test("an update that only omits the IP families of a headless Service writes nothing", async () => {
    const path = await create(services, { spec: { clusterIP: "None", selector: { app: "a" } } });
    const before = await call("GET", path);
    expect(await patch(path, { spec: { ipFamilies: null } })).toEqual(before);
  });

  test("a headless Service that omits its IP families in an update gets the default ones", async () => {
    const path = await create(services, {
      spec: { clusterIP: "None", ipFamilyPolicy: "PreferDualStack", ipFamilies: ["IPv6"] },
    });
    expect(await patch(path, { spec: { ipFamilies: null } })).toMatchObject({
      spec: { ipFamilies: ["IPv4", "IPv6"] },
    });
  });

  test("the write that removes a deleted Service's last finalizer shows new node ports, and keeps none allocated", async () => {
    const path = await create(services, {
      metadata: { finalizers: ["example.com/a"] },
      spec: { ports: [{ port: 1 }] },
    });
    await call("DELETE", path);
    const fixedPort = { name: "a", port: 1, nodePort: 30_047 };
    const spec = { type: "NodePort", ports: [fixedPort, { name: "b", port: 2 }] };
    expect(await patch(path, { metadata: { finalizers: null }, spec })).toMatchObject({
      spec: { ports: [fixedPort, { nodePort: expect.any(Number) }] },
    });
    await call("DELETE", await create(services, { spec }));
  });

  test("a write to the status of a deleted Service fails on its UID", async () => {
    expect(
      (await call("PUT", `${services}/a/status`, { metadata: { name: "a", uid: "a" } })).code,
    ).toBe(409);
  });

  test.each(["validating", "mutating"])(
    "a new label keeps the generation of a %s webhook configuration",
    async (type) => {
      const path = await create(
        `/apis/admissionregistration.k8s.io/v1/${type}webhookconfigurations`,
        {},
      );
      expect((await patch(path, { metadata: { labels: { a: "a" } } })).metadata.generation).toBe(1);
    },
  );
}
