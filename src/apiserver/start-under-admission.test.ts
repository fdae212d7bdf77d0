// Nothing that users put into a cluster keeps its API server from restarting.
//
// @integration
import { afterAll, expect, test } from "bun:test";
import { createServer, type Socket } from "node:net";
import type { KubeObject } from "../api/object.ts";
import { isNotFound } from "../api/status.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import type { ApiTransport, Target } from "../client/transport.ts";
import { MemoryStore } from "../store/memory.ts";
import { until } from "../testing/until.ts";
import { ApiServer } from "./mod.ts";
import { hostnameLabel } from "./post-start/identity.ts";

type Obstacle = [target: Omit<Target, "version">, object: object];

const connections: Socket[] = [];
const silent = createServer((socket) => connections.push(socket.on("error", () => undefined)));
await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
afterAll(() => {
  for (const socket of connections) socket.destroy();
  silent.close();
});

const LEASE_COUNT = "count/leases.coordination.k8s.io";
const GROUP = "admissionregistration.k8s.io";
const rules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*/*"] }];
const service = { namespace: "default", name: "absent" };
const webhook = (resource: string, clientConfig: object): Obstacle => [
  { group: GROUP, resource, name: "policy" },
  {
    webhooks: [
      {
        name: "policy.example.com",
        clientConfig,
        rules,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
        timeoutSeconds: 30,
      },
    ],
  },
];

const obstacles: [string, Obstacle[]][] = [
  ["a validating webhook that is down", [webhook("validatingwebhookconfigurations", { service })]],
  ["a mutating webhook that is down", [webhook("mutatingwebhookconfigurations", { service })]],
  [
    "a policy that denies everything",
    [
      [
        { group: GROUP, resource: "validatingadmissionpolicies", name: "p" },
        {
          spec: {
            matchConstraints: { resourceRules: rules },
            validations: [{ expression: "false" }],
          },
        },
      ],
      [
        { group: GROUP, resource: "validatingadmissionpolicybindings", name: "b" },
        { spec: { policyName: "p", validationActions: ["Deny"] } },
      ],
    ],
  ],
  [
    "a quota of zero",
    [
      [
        { group: "", resource: "resourcequotas", namespace: "kube-system", name: "q" },
        { spec: { hard: { [LEASE_COUNT]: "0" } } },
      ],
    ],
  ],
];

async function started(store: MemoryStore, advertiseAddress: string) {
  const api = new ApiServer({
    kubernetesVersion: DEFAULT_VERSION,
    store,
    listen: [],
    tls: { cert: "", key: "", clientCa: "" },
    serviceAccount: { issuer: "https://kubernetes.default.svc", publicKeysPem: [] },
    serviceCidr: "10.96.0.0/16",
    advertiseAddress,
  });
  await api.start();
  return {
    api,
    admin: api.transport({ name: "admin", groups: ["system:masters"] }),
    [Symbol.asyncDispose]: () => api.stop(),
  };
}

const leases = {
  group: "coordination.k8s.io",
  version: "v1",
  resource: "leases",
  namespace: "kube-system",
};
const endpoints = {
  group: "",
  version: "v1",
  resource: "endpoints",
  namespace: "default",
  name: "kubernetes",
};

async function storeWith(list: Obstacle[]): Promise<MemoryStore> {
  const store = new MemoryStore();
  await using first = await started(store, "192.0.2.1");
  for (const { metadata } of (await first.admin.list(leases)).items)
    await first.admin.delete({ ...leases, name: metadata.name! });
  for (const [{ name, ...collection }, object] of list) {
    const target = { ...collection, version: "v1" };
    const created = await first.admin.create<KubeObject & { spec?: object }>(target, {
      metadata: { name },
      ...object,
    });
    // In a cluster, the quota controller does this.
    if (target.resource === "resourcequotas")
      await first.admin.patch({ ...target, name: name!, subresource: "status" }, "merge", {
        status: { ...created.spec, used: { [LEASE_COUNT]: "0" } },
      });
  }
  return store;
}

async function hasWrittenAll(admin: ApiTransport): Promise<boolean> {
  const stored = await admin
    .get(endpoints)
    .catch((error: unknown) => (isNotFound(error) ? {} : Promise.reject(error)));
  return (
    JSON.stringify(stored).includes("192.0.2.2") && (await admin.list(leases)).items.length === 1
  );
}

test.concurrent.each(obstacles)(
  "the API server starts despite %s, and writes its own objects once that is deleted (kubernetes#137147)",
  async (_, list) => {
    await using server = await started(await storeWith(list), "192.0.2.2");
    expect(server.api.notReady()).toBeUndefined();
    expect(await hasWrittenAll(server.admin)).toBe(false);
    for (const [target] of list)
      await server.admin.delete({ ...target, version: "v1", name: target.name! });
    await until("the identity lease and the endpoints", () => hasWrittenAll(server.admin));
  },
);

test.concurrent("the API server's start does not wait for a webhook that never responds", async () => {
  const url = `https://127.0.0.1:${(silent.address() as { port: number }).port}`;
  await using server = await started(
    await storeWith([webhook("validatingwebhookconfigurations", { url })]),
    "192.0.2.2",
  );
  expect(server.api.notReady()).toBeUndefined();
  await until("a call of the webhook that is still open", () =>
    connections.some((socket) => !socket.closed),
  );
});

test.each([
  ["node-1.example.com", "node-1.example.com"],
  [
    "runner-abcdefgh-project-12345678-concurrent-0.ci.corp.example.io",
    "runner-abcdefgh-project-12345678-concurrent-0.ci.corp.example.i",
  ],
  [`${"a".repeat(62)}.b`, "a".repeat(62)],
  ["(none)", "none"],
  ["Jürgen's PC", "J-rgen-s-PC"],
])("the host name %s becomes a valid label (kubernetes#140241)", (host, label) => {
  expect(hostnameLabel(host)).toBe(label);
});
