// CheckedManager's check, for all controllers on a real API server, which drops empty values. Each
// kind's smallest valid object is created, and then deleted and recreated while its pods stop slowly.
//
// @integration
import { expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { timestamp } from "../api/rules/time.ts";
import { ignoreNotFound } from "../api/status.ts";
import { DEFAULT_VERSION, type KubernetesVersion } from "../api/version.ts";
import { pods, resource } from "../client/resources.ts";
import type { ApiTransport, DeleteOptions, Target } from "../client/transport.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { startApiServer } from "../testing/api-server.ts";
import { certificateRequest } from "../testing/certificates.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { controllerOf } from "./framework/controller-ref-manager.ts";
import { discover } from "./framework/discovery.ts";
import { controllerRules } from "./table.ts";

const NODE = "worker";
const containers = [{ name: "c", image: "i" }];
const template = (app: string, spec: object = {}) => ({
  metadata: { labels: { app } },
  spec: { containers, ...spec },
});
const workload = (app: string) => ({
  spec: { selector: { matchLabels: { app } }, template: template(app) },
});
const job = { spec: { template: template("job", { restartPolicy: "Never" }) } };
const accessModes = ["ReadWriteOnce"];
const claim = { spec: { accessModes, resources: { requests: { storage: "1" } } } };

/** The fields of objects, by their resource. A second word is the name. */
const smallest: Record<string, object> = {
  deployments: workload("deployment"),
  replicasets: workload("replicaset"),
  daemonsets: workload("daemonset"),
  statefulsets: workload("statefulset"),
  "statefulsets with-claims": {
    spec: {
      ...workload("claims").spec,
      volumeClaimTemplates: [{ metadata: { name: "data" }, ...claim }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete" },
    },
  },
  "statefulsets empty": { spec: { ...workload("none").spec, replicas: 0 } },
  "deployments empty": { spec: { ...workload("none").spec, replicas: 0 } },
  replicationcontrollers: { spec: { template: template("replicationcontroller") } },
  jobs: job,
  "jobs empty": { spec: { ...job.spec, completions: 0 } },
  cronjobs: { spec: { schedule: "@yearly", jobTemplate: job } },
  horizontalpodautoscalers: {
    spec: {
      maxReplicas: 1,
      scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "deployments" },
    },
  },
  poddisruptionbudgets: {},
  "poddisruptionbudgets for-all": { spec: { selector: {}, maxUnavailable: 0 } },
  pods: { spec: { containers } },
  "pods with-claims": {
    spec: {
      containers,
      volumes: [{ name: "v", ephemeral: { volumeClaimTemplate: claim } }],
      resourceClaims: [{ name: "d", resourceClaimTemplateName: "resourceclaimtemplates" }],
    },
  },
  services: { spec: { ports: [{ port: 80 }] } },
  "services without-ports": { spec: { clusterIP: "None", selector: { app: "deployment" } } },
  "services without-pods": { spec: { ports: [{ port: 80 }], selector: { app: "none" } } },
  "services load-balancer": { spec: { ports: [{ port: 80 }], type: "LoadBalancer" } },
  "endpoints services": {},
  servicecidrs: { spec: { cidrs: ["10.97.0.0/24"] } },
  resourcequotas: {},
  "resourcequotas empty": { spec: { hard: {} } },
  "resourcequotas unknown": { spec: { hard: { "count/widgets.example.com": "0" } } },
  namespaces: {},
  nodes: {},
  serviceaccounts: {},
  secrets: {
    type: "kubernetes.io/service-account-token",
    metadata: { annotations: { "kubernetes.io/service-account.name": "default" } },
  },
  configmaps: {},
  "customresourcedefinitions gadgets.example.com": {
    spec: {
      group: "example.com",
      scope: "Cluster",
      names: { plural: "gadgets", kind: "Gadget" },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          schema: { openAPIV3Schema: { type: "object" } },
        },
      ],
    },
  },
  clusterroles: { aggregationRule: { clusterRoleSelectors: [{ matchLabels: { none: "" } }] } },
  certificatesigningrequests: {
    spec: {
      request: await certificateRequest("CN=user"),
      signerName: "kubernetes.io/kube-apiserver-client",
      usages: ["client auth"],
    },
  },
  persistentvolumeclaims: claim,
  persistentvolumes: {
    spec: { accessModes, capacity: { storage: "1" }, csi: { driver: "d", volumeHandle: "v" } },
  },
  storageclasses: { provisioner: "p" },
  csidrivers: {},
  csinodes: { spec: { drivers: [] } },
  volumeattachments: {
    spec: { attacher: "d", nodeName: NODE, source: { persistentVolumeName: "persistentvolumes" } },
  },
  volumeattributesclasses: { driverName: "d", parameters: { a: "b" } },
  resourceclaims: {},
  resourceclaimtemplates: { spec: { spec: {} } },
  resourceslices: {
    spec: { driver: "d", allNodes: true, pool: { name: "p", resourceSliceCount: 1 } },
  },
  deviceclasses: {},
  devicetaintrules: { spec: { taint: { key: "k", effect: "NoExecute" } } },
  storageversionmigrations: { spec: { resource: { resource: "configmaps" } } },
};

/** The preferred version of a resource that the API server serves. */
async function targetOf(api: ApiTransport, plural: string): Promise<Target | undefined> {
  const { resources } = await discover(api);
  const found = resources.find((r) => r.resource === plural && r.verbs.includes("create"));
  if (!found) return undefined;
  const { group, version, namespaced } = found;
  return { group, version, resource: plural, ...(namespaced && { namespace: "default" }) };
}

async function startCluster(kubernetesVersion: KubernetesVersion) {
  const resources = new AsyncDisposableStack();
  const clock = new SimulatedClock(Date.now());
  const server = resources.use(await startApiServer({ kubernetesVersion, now: () => clock.now() }));
  const as = (name: string, ...groups: string[]): ApiTransport =>
    server.api.transport({ name, groups: ["system:authenticated", ...groups] });
  const api = as("admin", "system:masters");
  const manager = new CheckedManager({
    kubernetesVersion,
    clock,
    transport: as("system:kube-controller-manager"),
    transportAs: (account) => as(`system:serviceaccount:kube-system:${account}`),
    controllers: ["*", "bootstrapsigner", "tokencleaner"],
    log: { info() {}, warn() {}, error() {} },
    rootCaPem: server.ca,
    tokenKeyPem: (await server.pki.serviceAccountKeys()).privateKey,
    signingCaOf: () => server.pki.ca,
    clusterCidr: "10.244.0.0/16",
    loadBalancerCidr: "192.0.2.0/28",
    // The nodes send no heartbeats.
    nodeMonitorGracePeriod: 86_400_000,
    nodeStartupGracePeriod: 86_400_000,
  });
  resources.defer(() => manager.kill());
  await manager.start();
  await api.create((await targetOf(api, "nodes"))!, {
    metadata: { name: NODE },
    status: { conditions: [{ type: "Ready", status: "True" }] },
  });
  await manager.settle();

  const objects: (Target & { name: string; fields: Partial<KubeObject> })[] = [];
  for (const [key, fields] of Object.entries(smallest)) {
    const target = await targetOf(api, key.split(" ")[0]!);
    if (target) objects.push({ ...target, name: key.split(" ").at(-1)!, fields });
  }
  const podClient = resource(api, pods, "default");
  const listPods = async (): Promise<core.Pod[]> => (await podClient.list()).items;

  async function start(pod: core.Pod): Promise<void> {
    const { name = "" } = pod.metadata;
    const binding = { metadata: { name }, target: { name: NODE } };
    await api.create({ ...pods, namespace: "default", name, subresource: "binding" }, binding);
    const ready = { type: "Ready", status: "True", lastTransitionTime: timestamp(clock.now()) };
    const status = { phase: "Running", podIP: "10.244.0.2", conditions: [ready] };
    const target = { ...pods, namespace: "default", name, subresource: "status" };
    await api.patch(target, "merge", { status });
  }

  return {
    api,
    manager,
    listPods,
    async createMissing(): Promise<void> {
      for (const { name, fields, ...target } of objects)
        if (!(await api.get({ ...target, name }).catch(ignoreNotFound)))
          await api.create(target, { ...fields, metadata: { ...fields.metadata, name } });
    },
    async deleteAll(options: DeleteOptions): Promise<void> {
      for (const { fields: _, ...target } of objects)
        await api.delete(target, options).catch(ignoreNotFound);
    },
    /** Starts the new pods, and ends those that are terminating, until there are no more. */
    async runKubelet(): Promise<void> {
      for (let hasMoved = true; hasMoved;) {
        await manager.settle();
        const isDue = ({ metadata, spec }: core.Pod): boolean =>
          metadata.deletionTimestamp ? metadata.deletionGracePeriodSeconds !== 0 : !spec.nodeName;
        const due = (await listPods()).filter(isDue);
        for (const pod of due)
          if (pod.spec.nodeName)
            await podClient.delete(pod.metadata.name!, { gracePeriodSeconds: 0 });
          else await start(pod);
        hasMoved = due.length > 0;
      }
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** The kinds of the controllers of the running pods. */
const ownersOf = (all: readonly core.Pod[]): string[] =>
  all
    .filter((pod) => !isTerminal(pod) && !pod.metadata.deletionTimestamp)
    .flatMap((pod) => controllerOf(pod)?.kind ?? [])
    .sort();

test.each<KubernetesVersion>(["1.34", DEFAULT_VERSION])(
  "the controllers of %s finish their work on each kind's smallest object",
  async (version) => {
    await using cluster = await startCluster(version);
    await cluster.createMissing();
    await cluster.runKubelet();
    await cluster.manager.stop();

    const { ofManager } = controllerRules(new FeatureGates({}, version));
    const withoutObjects: string[] = [];
    for (const plural of new Set(ofManager.flatMap((rule) => rule.resources ?? []))) {
      const target = await targetOf(cluster.api, plural);
      if (!target || plural.endsWith("reviews")) continue;
      const { items } = await cluster.api.list({ ...target, namespace: undefined });
      if (items.length === 0) withoutObjects.push(plural);
    }
    // Only a kubelet creates a PodCertificateRequest.
    expect(withoutObjects.filter((plural) => plural !== "podcertificaterequests")).toEqual([]);
  },
);

test.each(["Background", "Foreground", "Orphan"] as const)(
  "objects that are recreated after a deletion with the policy %s get their pods",
  async (propagationPolicy) => {
    await using cluster = await startCluster(DEFAULT_VERSION);
    await cluster.createMissing();
    await cluster.runKubelet();
    const owners = ownersOf(await cluster.listPods());
    expect(owners).toContain("StatefulSet");

    await cluster.deleteAll({ propagationPolicy });
    await cluster.createMissing();
    await cluster.manager.settle();
    await cluster.createMissing();
    await cluster.runKubelet();
    // Some objects could not be recreated until their pods or finalizers were gone.
    await cluster.createMissing();
    await cluster.runKubelet();
    expect(ownersOf(await cluster.listPods())).toEqual(owners);
    await cluster.manager.stop();
  },
);
