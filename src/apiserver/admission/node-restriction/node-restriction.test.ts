// Runs the kubelet's own code, without a container runtime, with the permissions of its node.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { tmpdir } from "node:os";
import type * as core from "../../../api/gen/core/v1.ts";
import { withDefaults } from "../../../api/options/settings.ts";
import { DEFAULT_VERSION } from "../../../api/version.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { MirrorPods } from "../../../kubelet/config/mirror-pods.ts";
import { ObjectCache } from "../../../kubelet/config/objects.ts";
import { staticPod } from "../../../kubelet/config/static-pod.ts";
import { TokenManager } from "../../../kubelet/config/tokens.ts";
import type { Cri } from "../../../kubelet/cri/client.ts";
import { NodeAgent } from "../../../kubelet/node/agent.ts";
import { readMachineInfo } from "../../../kubelet/node/machine.ts";
import { nodeOptions } from "../../../kubelet/node/settings.ts";
import { StatusManager } from "../../../kubelet/pod/status-manager.ts";
import { logger } from "../../../platform/log.ts";
import { realClock } from "../../../platform/time/clock.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";
import { certificateRequest } from "../../../testing/certificates.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { eventually } from "../../../testing/until.ts";

const of = (resource: string, group = "") => ({ group, version: "v1", resource });
const team = { namespace: "team" };
const log = logger("node-restriction-test");
const conditions = ["RuntimeReady", "NetworkReady"].map((type) => ({ type, status: true }));
const cri = {
  runtime: {
    status: async () => ({ status: { conditions }, runtimeHandlers: [] }),
    version: async () => ({}),
  },
  image: { listImages: async () => ({ images: [] }) },
} as unknown as Cri;

let s: TestApiServer;
let one: ApiTransport;
let agent: NodeAgent;
let ownPod: core.Pod;
let other: core.Pod;

const messageOf = (answer: Promise<unknown>) =>
  answer.then(
    () => "done",
    (e: Error) => e.message,
  );

beforeAll(async () => {
  s = await startApiServer({ enabledAdmission: ["NodeRestriction"] });
  one = s.api.transport({
    name: "system:node:one",
    groups: ["system:nodes", "system:authenticated"],
  });
  await s.call("POST", "/api/v1/namespaces", { metadata: { name: "team" } });
  for (const name of ["robot", "foreign"])
    await s.call("POST", "/api/v1/namespaces/team/serviceaccounts", { metadata: { name } });
  for (const name of ["mine", "foreign"])
    await s.call("POST", "/api/v1/namespaces/team/secrets", { metadata: { name } });
  const pod = async (
    name: string,
    nodeName: string,
    account: string,
    secretName: string,
  ): Promise<core.Pod> => {
    const volumes = [{ name: "v", secret: { secretName } }];
    const spec = {
      nodeName,
      serviceAccountName: account,
      containers: [{ name: "c", image: "i" }],
      volumes,
    };
    return (await s.call("POST", "/api/v1/namespaces/team/pods", { metadata: { name }, spec }))
      .body;
  };
  [ownPod, other] = [
    await pod("mine", "one", "robot", "mine"),
    await pod("other", "two", "foreign", "foreign"),
  ];
  agent = new NodeAgent({
    transport: one,
    cri,
    log,
    machine: readMachineInfo(DEFAULT_VERSION),
    name: "one",
    settings: withDefaults(nodeOptions, {}),
    ips: ["192.0.2.1"],
    labels: {},
    taints: [],
    register: true,
    events: { event() {} },
    maxPods: 110,
    rootDir: tmpdir(),
    port: () => 10_250,
    allocatable: {},
    pressureConditions: () => [],
    devices: () => ({ capacity: {}, allocatable: {} }),
    volumesInUse: async () => [],
    notReadyReasons: () => [],
    clock: realClock,
  });
  await agent.start();
  await agent.update();
});
afterAll(async () => {
  await agent?.stop();
  await s?.[Symbol.asyncDispose]();
});

test("a kubelet registers its node and reports its status", async () => {
  const { body } = await s.call("GET", "/api/v1/nodes/one");
  expect(body.status.conditions.find((c: core.NodeCondition) => c.type === "Ready").status).toBe(
    "True",
  );
});

test("a kubelet reads the objects and tokens that its pods use", async () => {
  const objects = new ObjectCache(one, () => {});
  expect((await objects.secret(ownPod, "mine")).metadata.name).toBe("mine");
  await objects.stop();
  expect(await new TokenManager(one).get(ownPod, { path: "token" })).toContain(".");
  expect(await messageOf(one.get({ ...of("secrets"), ...team, name: "foreign" }))).toEndWith(
    "no relationship found between node 'one' and this object",
  );
});

test("a kubelet gets no tokens for other nodes' pods or for unused audiences", async () => {
  expect(await messageOf(new TokenManager(one).get(other, { path: "token" }))).toContain(
    "no relationship found",
  );
  const stolen = { ...other, spec: { ...other.spec, serviceAccountName: "robot" } };
  expect(await messageOf(new TokenManager(one).get(stolen, { path: "token" }))).toContain(
    "bound to a pod scheduled on a different node",
  );
  expect(
    await messageOf(new TokenManager(one).get(ownPod, { path: "token", audience: "vault" })),
  ).toContain("system:node:one is not authorized to request tokens");
  const unbound = { metadata: {}, spec: { audiences: [] } };
  expect(
    await messageOf(
      one.create(
        { ...of("serviceaccounts"), ...team, name: "robot", subresource: "token" },
        unbound,
      ),
    ),
  ).toContain("node requested token not bound to a pod");
});

test("a kubelet creates only mirror pods", async () => {
  const { uid } = (await s.call("GET", "/api/v1/nodes/one")).body.metadata;
  const file = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "static" },
    spec: { containers: [{ name: "c", image: "i" }] },
  };
  const mirrors = new MirrorPods(one, () => ({ uid }), log);
  expect(await mirrors.create(staticPod(file, "one", "/static.yaml", defaultGates), "one")).toBe(
    true,
  );
  const mirror = (await s.call("GET", "/api/v1/namespaces/default/pods/static-one")).body;
  expect(mirror.spec.nodeName).toBe("one");
  expect(await mirrors.delete(mirror)).toBe(true);
  const pods = { ...of("pods"), ...team };
  expect(
    await messageOf(
      one.create(pods, {
        metadata: { name: "x" },
        spec: { ...file.spec, nodeName: "one", serviceAccountName: "robot" },
      }),
    ),
  ).toContain("can only create mirror pods");
  const reading = {
    ...mirror,
    metadata: { ...mirror.metadata, uid: undefined, resourceVersion: undefined },
  };
  reading.spec = { ...mirror.spec, volumes: [{ name: "v", secret: { secretName: "foreign" } }] };
  expect(await messageOf(one.create({ ...pods, namespace: "default" }, reading))).toContain(
    "a mirror pod may not reference secrets",
  );
  reading.spec = { ...mirror.spec, volumes: [{ name: "v", configMap: { name: "foreign" } }] };
  expect(await messageOf(one.create({ ...pods, namespace: "default" }, reading))).toContain(
    "can not create pods that reference configmaps",
  );
});

test("a kubelet updates, evicts and deletes only its own pods", async () => {
  const at = (name: string, subresource?: string) => ({
    ...of("pods"),
    ...team,
    name,
    ...(subresource && { subresource }),
  });
  expect(
    await messageOf(one.patch(at("mine", "status"), "merge", { status: { phase: "Running" } })),
  ).toBe("done");
  expect(
    await messageOf(one.patch(at("mine", "status"), "merge", { metadata: { labels: { a: "b" } } })),
  ).toContain("cannot update labels");
  expect(
    await messageOf(one.patch(at("other", "status"), "merge", { status: { phase: "Failed" } })),
  ).toContain("can only update pod status for pods with spec.nodeName set to itself");
  expect(await messageOf(one.create(at("other", "eviction"), { metadata: {} }))).toContain(
    "node one can only evict pods",
  );
  expect(await messageOf(one.delete(at("other")))).toContain(
    "can only delete pods with spec.nodeName set to itself",
  );
});

test("a kubelet stops reporting a pod that was recreated on another node", async () => {
  const statuses = new StatusManager(one, log);
  const before = {
    ...other,
    metadata: { ...other.metadata, uid: "of the one before" },
    spec: { ...other.spec, nodeName: "one" },
  };
  statuses.set(before, { phase: "Failed" });
  await statuses.waitForFlush("of the one before");
  await statuses.stop();
  expect((await s.call("GET", "/api/v1/namespaces/team/pods/other")).body.status.phase).toBe(
    "Pending",
  );
});

test("a kubelet cannot attract pods to its node, or change another node", async () => {
  const node = (name: string) => ({ ...of("nodes"), name });
  const label = (key: string) =>
    messageOf(one.patch(node("one"), "merge", { metadata: { labels: { [key]: "x" } } }));
  expect(await label("example.com/rack")).toBe("done");
  expect(await label("topology.kubernetes.io/zone")).toBe("done");
  expect(await label("node.kubernetes.io/pool")).toBe("done");
  expect(await label("node-role.kubernetes.io/control-plane")).toContain(
    "is not allowed to modify labels: node-role.kubernetes.io/control-plane",
  );
  expect(await label("node-restriction.kubernetes.io/secret")).toContain(
    "is not allowed to modify labels",
  );
  expect(await messageOf(one.patch(node("one"), "merge", { spec: { taints: [] } }))).toContain(
    'node "one" is not allowed to modify taints',
  );
  expect(await messageOf(one.create(of("nodes"), { metadata: { name: "two" } }))).toContain(
    'node "one" is not allowed to modify node "two"',
  );
  expect(
    await messageOf(
      one.create(
        { ...of("leases", "coordination.k8s.io"), namespace: "kube-node-lease" },
        { metadata: { name: "two" } },
      ),
    ),
  ).toContain("can only access node lease with the same name as the requesting node");
});

test("a kubelet requests certificates only in its own name", async () => {
  const ask = async (name: string, subject: string) => {
    const spec = {
      request: await certificateRequest(subject),
      signerName: "kubernetes.io/kubelet-serving",
      usages: ["server auth"],
    };
    return messageOf(
      one.create(of("certificatesigningrequests", "certificates.k8s.io"), {
        metadata: { name },
        spec,
      }),
    );
  };
  expect(await ask("own", "CN=system:node:one, O=system:nodes")).toBe("done");
  expect(await ask("foreign", "CN=system:node:two, O=system:nodes")).toContain(
    "can only create a node CSR with CN=system:node:one",
  );
});

test("flannel reads all nodes as a user of its own", async () => {
  const flannel = s.api.transport({ name: "system:flannel", groups: ["system:authenticated"] });
  expect((await flannel.list(of("nodes"))).items.length).toBe(1);
  expect(
    await messageOf(
      flannel.patch({ ...of("nodes"), name: "one", subresource: "status" }, "strategic", {
        metadata: { annotations: { a: "b" } },
      }),
    ),
  ).toBe("done");
  expect(await messageOf(one.list(of("nodes")))).toContain(
    "node 'one' cannot read all nodes, only its own Node object",
  );
});

test("a granted audience needs no readable PVC, and access to a Secret ends with its pod (kubernetes#140607, #142574)", async () => {
  const RBAC = "/apis/rbac.authorization.k8s.io/v1";
  const metadata = { name: "audience" };
  await s.call("POST", `${RBAC}/clusterroles`, {
    metadata,
    rules: [
      {
        verbs: ["request-serviceaccounts-token-audience"],
        apiGroups: [""],
        resources: ["registry"],
      },
    ],
  });
  await s.call("POST", `${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: "ClusterRole", ...metadata },
    subjects: [{ kind: "Group", name: "system:nodes" }],
  });
  const volumes = [
    { name: "claim", persistentVolumeClaim: { claimName: "absent" } },
    ...["a", "b"].map((name) => ({ name, secret: { secretName: "foreign" } })),
  ];
  const spec = {
    nodeName: "one",
    serviceAccountName: "robot",
    volumes,
    containers: [{ name: "c", image: "i" }],
  };
  const { body: pod } = await s.call("POST", "/api/v1/namespaces/team/pods", { metadata, spec });
  await eventually(() => new TokenManager(one).get(pod, { path: "token", audience: "registry" }));
  const read = () => messageOf(one.get({ ...of("secrets"), ...team, name: "foreign" }));
  expect(await read()).toBe("done");
  await s.call("DELETE", "/api/v1/namespaces/team/pods/audience?gracePeriodSeconds=0");
  await eventually(async () => expect(await read()).toContain("no relationship found"));
});
