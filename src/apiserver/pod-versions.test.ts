// What Kubernetes 1.36 and later changed for pods: resizes, restart rules and pod-level resources.
import { afterAll, beforeAll, expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import { supportedFeatures } from "../api/rules/declared-features.ts";
import { startApiServer, type TestApiServer } from "../testing/api-server.ts";

const versions = ["1.35", "1.36", "1.37", "1.38"] as const;
const servers = new Map<string, TestApiServer>();
const PODS = "/api/v1/namespaces/default/pods";
let count = 0;

beforeAll(async () => {
  for (const kubernetesVersion of versions) {
    const server = await startApiServer({
      kubernetesVersion,
      disabledAdmission: ["ServiceAccount"],
    });
    servers.set(kubernetesVersion, server);
    for (const [name, declaredFeatures] of Object.entries({ new: supportedFeatures, old: [] }))
      await server.call("POST", "/api/v1/nodes", {
        metadata: { name },
        status: { declaredFeatures, allocatable: { cpu: "4", memory: "4Gi" } },
      });
  }
});

afterAll(() => Promise.all([...servers.values()].map((server) => server[Symbol.asyncDispose]())));

const container = (name: string, more: Partial<core.Container> = {}) => ({
  name,
  image: "i",
  ...more,
});

const create = (version: string, spec: object) =>
  servers.get(version)!.call("POST", PODS, {
    metadata: { name: `p${count++}` },
    spec: { nodeName: "new", containers: [container("a")], ...spec },
  });

async function resize(version: string, spec: object, patch: object) {
  const { body } = await create(version, spec);
  const path = `${PODS}/${body.metadata.name}/resize`;
  return (
    await servers
      .get(version)!
      .call("PATCH", path, { spec: patch }, "application/strategic-merge-patch+json")
  ).body;
}

const cpu = (amount: string) => ({ resources: { requests: { cpu: amount } } });

test("pod-level resources can be resized from 1.36 on, on a node that declares it", async () => {
  expect((await resize("1.36", cpu("1"), cpu("2"))).spec.resources).toEqual(cpu("2").resources);
  const both = { ...cpu("2"), containers: [container("a", cpu("1"))] };
  expect((await resize("1.35", cpu("1"), both)).message).toContain(
    "resize of pods with pod-level resources is forbidden",
  );
  expect((await resize("1.36", { ...cpu("1"), nodeName: "old" }, cpu("2"))).message).toContain(
    'requires features InPlacePodLevelResourcesVerticalScaling which are not available on node "old"',
  );
  expect((await resize("1.36", cpu("1"), { resources: null })).message).toContain(
    "pod-level resources cannot be removed",
  );
  expect((await resize("1.37", cpu("1"), { resources: null })).spec.resources).toEqual(
    cpu("1").resources,
  );
});

test("init containers can be resized from 1.36 on, but not restarted for it", async () => {
  const init = (amount: string, more = {}) => ({
    initContainers: [container("init", { ...cpu(amount), ...more })],
  });
  expect((await resize("1.36", init("1"), init("2"))).spec.initContainers[0].resources).toEqual(
    cpu("2").resources,
  );
  expect((await resize("1.35", init("1"), init("2"))).message).toContain(
    "resources for non-sidecar init containers are immutable",
  );
  const restarting = init("1", {
    resizePolicy: [{ resourceName: "cpu", restartPolicy: "RestartContainer" }],
  });
  expect((await create("1.36", restarting)).body.message).toContain(
    "must not be set to 'RestartContainer' for non-sidecar initContainers",
  );
});

test("the sizeLimit of a memory-backed volume can be resized from 1.38 on, on a node that declares it", async () => {
  const volume = (sizeLimit?: string | null, medium = "Memory") => ({
    volumes: [{ name: "v", emptyDir: { medium, sizeLimit } }],
  });
  const limitAfter = async (version: string, before: object, patch: object) =>
    (await resize(version, before, patch)).spec.volumes[0].emptyDir.sizeLimit;
  expect(await limitAfter("1.37", volume("1Mi"), volume("2Mi"))).toBe("1Mi");
  expect(await limitAfter("1.38", volume("1Mi"), volume("2Mi"))).toBe("2Mi");
  expect(await limitAfter("1.38", volume(), volume("2Mi"))).toBe("2Mi");
  expect(await limitAfter("1.38", volume("1Mi"), volume(null))).toBeUndefined();
  const refusals: [before: object, patch: object, message: string][] = [
    [
      volume("1Mi", ""),
      volume("2Mi", ""),
      "[0].emptyDir.sizeLimit: Forbidden: sizeLimit is only mutable for memory-backed emptyDir volumes",
    ],
    [
      volume("1Mi"),
      volume("1Mi", ""),
      "[0]: Forbidden: only sizeLimit of memory-backed emptyDir volumes is mutable on resize",
    ],
    [
      volume("1Mi"),
      { volumes: null },
      "spec.volumes: Forbidden: volumes may not be added or removed on resize",
    ],
    [
      volume("1Mi"),
      { volumes: [{ name: "w", emptyDir: {} }, { $patch: "replace" }] },
      "[0].name: Forbidden: volumes may not be renamed",
    ],
    [
      { ...volume("1Mi"), nodeName: "old" },
      volume("2Mi"),
      "requires features InPlacePodVerticalScalingMemoryBackedVolumes",
    ],
  ];
  for (const [before, patch, message] of refusals)
    expect((await resize("1.38", before, patch)).message).toContain(message);
});

test("a resize beyond the node's allocatable is refused from 1.36 on", async () => {
  const requesting = (amount: string) => ({ containers: [container("a", cpu(amount))] });
  expect(await resize("1.36", requesting("1"), requesting("5"))).toMatchObject({
    code: 403,
    message: expect.stringContaining(
      "node didn't have enough allocatable resources: cpu, requested: 5000, allocatable: 4000",
    ),
    details: { causes: [{ reason: "NodeCapacity" }] },
  });
  expect((await resize("1.35", requesting("1"), requesting("5"))).kind).toBe("Pod");
});

test("RestartAllContainers is an action from 1.36 on, for sidecars too", async () => {
  const restartPolicyRules = [
    { action: "RestartAllContainers", exitCodes: { operator: "In", values: [42] } },
  ];
  const spec = {
    initContainers: [container("sidecar", { restartPolicy: "Always", restartPolicyRules })],
  };
  expect([(await create("1.35", spec)).code, (await create("1.36", spec)).code]).toEqual([
    422, 201,
  ]);
});

test("1.37 completes pod-level requests and limits from the containers, and ignores empty ones for the QoS class", async () => {
  const containers = [container("a", { resources: { limits: { cpu: "1", memory: "1Gi" } } })];
  const resourcesIn = async (version: string) =>
    (await create(version, { containers, ...cpu("2") })).body.spec.resources;
  expect(await resourcesIn("1.36")).toEqual({ requests: { cpu: "2" } });
  expect(await resourcesIn("1.37")).toEqual({
    requests: { cpu: "2", memory: "1Gi" },
    limits: { cpu: "2", memory: "1Gi" },
  });
  const classIn = async (version: string) =>
    (await create(version, { containers, resources: {} })).body.status.qosClass;
  expect([await classIn("1.36"), await classIn("1.37")]).toEqual(["BestEffort", "Guaranteed"]);
});

test.each([
  ["1.36", false],
  ["1.37", true],
])(
  "on %s, whether a status update that omits resourceClaimStatuses keeps them is %p (kubernetes#139876)",
  async (version, keeps) => {
    const server = servers.get(version)!;
    const resourceClaims = [{ name: "a", resourceClaimTemplateName: "a" }];
    const { body: pod } = await create(version, { resourceClaims });
    const path = `${PODS}/${pod.metadata.name}/status`;
    const patch = (resourceClaimStatuses: object[]) =>
      server.call(
        "PATCH",
        path,
        { status: { resourceClaimStatuses } },
        "application/merge-patch+json",
      );
    const statuses = [{ name: "a", resourceClaimName: "b" }];
    const { body: patched } = await patch(statuses);
    const { body: updated } = await server.call("PUT", path, {
      ...patched,
      status: { phase: "Running" },
    });
    expect(updated.status.resourceClaimStatuses).toEqual(keeps ? statuses : undefined);
    expect((await patch([])).body.status).not.toHaveProperty("resourceClaimStatuses");
  },
);
