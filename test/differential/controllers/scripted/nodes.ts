import { microTimestamp } from "../../../../src/api/rules/time.ts";
import { leases } from "../../../../src/client/resources.ts";
import { HOLD, nodeOf, podSpec, runningPod } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const IPAM = "node-ipam-controller";
const TTL = "ttl-controller";
const LIFECYCLE = "node-lifecycle-controller";
const POD_GC = "pod-garbage-collector-controller";
const NODE = "v1/Node";

const cidrOf = (node: string) => (view: View) => view.get(NODE, nodeOf(node))?.spec?.podCIDR;

async function addNode(t: Script, name: string, podCIDR?: string): Promise<void> {
  await t.create(NODE, nodeOf(name), { spec: { podCIDR } });
  await t.compare(`${name} has a CIDR`, cidrOf(name));
}

export const nodeAddresses: Suite = {
  name: "pod CIDRs",
  controllers: [IPAM, TTL],
  kinds: [NODE],
  flags: [
    "--allocate-node-cidrs",
    "--cluster-cidr=10.0.0.0/8,fd00:10::/56",
    "--service-cluster-ip-range=10.0.0.0/25",
    "--node-cidr-mask-size-ipv4=26",
    "--node-cidr-mask-size-ipv6=72",
  ],
  isSequential: true,
  scripts: {
    async "the CIDR of a deleted node is not the next one"(t) {
      await addNode(t, "a");
      await addNode(t, "b");
      await t.delete(NODE, nodeOf("a"));
      await addNode(t, "c");
    },
    async "a node brings its own CIDR"(t) {
      await addNode(t, "a", "10.0.1.0/24");
      await addNode(t, "outside", "192.168.0.0/24");
      await addNode(t, "b");
    },
    async "a node gets another CIDR while the controller's write fails"(t) {
      const failure = t.fail(IPAM, { names: [nodeOf("a")] });
      const ttlFailure = t.fail(TTL, { names: [nodeOf("a")] });
      await t.create(NODE, nodeOf("a"), {});
      await t.compare("it fails", (view) => view.hasEvent("CIDRAssignmentFailed"));
      await t.patch(NODE, nodeOf("a"), {
        spec: { podCIDRs: ["10.0.0.0/16"], podCIDR: "10.0.0.0/16" },
      });
      await failure.end();
      await ttlFailure.end();
      await t.compare("it keeps it", cidrOf("a"));
      await t.create(NODE, nodeOf("b"), {});
      await t.until("the next one is outside", (view) => cidrOf("b")(view) === "10.1.0.0/26");
    },
  },
};

export const fullNodeRange: Suite = {
  name: "a full cluster CIDR",
  controllers: [IPAM],
  kinds: [NODE],
  flags: ["--allocate-node-cidrs", "--cluster-cidr=10.9.0.0/24", "--node-cidr-mask-size=24"],
  scripts: {
    async "a node waits for a free CIDR"(t) {
      const failure = t.fail(IPAM, {
        names: [nodeOf("a")],
        type: "lost",
        code: 504,
        times: 1,
        verbs: [],
      });
      await addNode(t, "a");
      await failure.end();
      await t.create(NODE, nodeOf("b"), {});
      await t.compare("none is left", (view) => view.hasEvent("CIDRNotAvailable"));
      await t.delete(NODE, nodeOf("a"));
      await t.compare("it gets the free one", cidrOf("b"));
    },
  },
};

/** Plays the kubelets of a script's nodes, and removes the nodes in the end. */
class Kubelets implements AsyncDisposable {
  readonly #script: Script;
  readonly #added: string[] = [];
  readonly #alive = new Set<string>();
  readonly #timer = setInterval(() => void this.#renewLeases(), 500);

  constructor(script: Script) {
    this.#script = script;
  }

  async add(name: string, labels: object = {}): Promise<void> {
    this.#added.push(name);
    await this.#script.create("coordination.k8s.io/v1/Lease", `kube-node-lease/${nodeOf(name)}`, {
      spec: { renewTime: microTimestamp(Date.now()) },
    });
    this.#alive.add(name);
    await this.#script.create(NODE, nodeOf(name), {
      metadata: { labels },
      status: readyIs("True"),
    });
  }

  stop(name: string): void {
    this.#alive.delete(name);
  }

  resume(name: string): void {
    this.#alive.add(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    for (const name of this.#added) await this.#script.delete(NODE, nodeOf(name));
    await this.#script.compare("the nodes are gone", (view) => view.hasEvent("RemovingNode"));
  }

  async #renewLeases(): Promise<void> {
    const patch = { spec: { renewTime: microTimestamp(Date.now()) } };
    for (const node of this.#alive)
      for (const { api } of this.#script.sides) {
        const name = `${this.#script.scope}-${node}`;
        await api.patch({ ...leases, namespace: "kube-node-lease", name }, "merge", patch);
      }
  }
}

const readyIs = (status: string, ...others: object[]): object => ({
  conditions: [{ type: "Ready", status }, ...others],
});

const hasTaint = (node: string, effect: string) => (view: View) =>
  view.get(NODE, nodeOf(node))?.spec?.taints?.some((taint) => taint.effect === effect) ?? false;
const evicts = (node: string) => hasTaint(node, "NoExecute");
const isRegistered = (view: View): boolean => view.hasEvent("RegisteredNode");
const isUnready = (pod: string) => (view: View) =>
  view.get("v1/Pod", pod)?.status?.conditions?.[0]?.status === "False";

async function addPod(t: Script, name: string, node: string, status: object): Promise<void> {
  await t.create("v1/Pod", name, { spec: podSpec({ nodeName: nodeOf(node) }) });
  await t.setStatus("v1/Pod", name, status);
}

export const nodeLifecycle: Suite = {
  name: "node lifecycle",
  controllers: [LIFECYCLE],
  kinds: [NODE, "v1/Pod"],
  flags: [
    "--node-monitor-period=1s",
    "--node-monitor-grace-period=6s",
    "--node-startup-grace-period=8s",
    "--node-eviction-rate=10",
  ],
  isSequential: true,
  scripts: {
    async "conditions become taints"(t) {
      await using kubelets = new Kubelets(t);
      await kubelets.add("healthy");
      await kubelets.add("a", { "kubernetes.io/os": "linux", "beta.kubernetes.io/os": "plan9" });
      await addPod(t, "web", "a", runningPod);
      await t.compare("they are known", isRegistered);
      const pressures = ["MemoryPressure", "DiskPressure", "PIDPressure", "NetworkUnavailable"];
      const conditions = pressures.map((type) => ({ type, status: "True" }));
      await t.setStatus(NODE, nodeOf("a"), readyIs("False", ...conditions));
      await t.patch(NODE, nodeOf("a"), { spec: { unschedulable: true } });
      await t.compare("it is not ready", evicts("a"));
      await t.setStatus(NODE, nodeOf("a"), readyIs("True"));
      await t.compare("it is ready", (view) => !evicts("a")(view));
    },
    async "a kubelet stops while the node cannot be tainted"(t) {
      await using kubelets = new Kubelets(t);
      await kubelets.add("healthy");
      await kubelets.add("a");
      await addPod(t, "web", "a", runningPod);
      await t.compare("they are known", isRegistered);
      const failure = t.fail(LIFECYCLE, { resources: ["nodes"], names: [nodeOf("a")] });
      const podFailure = t.fail(LIFECYCLE, { resources: ["pods/status"], times: 1 });
      kubelets.stop("a");
      await t.compare("its pod is not ready", isUnready("web"), 6000);
      await podFailure.end();
      await failure.end();
      await t.compare("it is tainted", evicts("a"));
    },
    async "a node never reports"(t) {
      await using kubelets = new Kubelets(t);
      await kubelets.add("healthy");
      await t.create(NODE, nodeOf("a"), {});
      await t.compare("it is tainted", evicts("a"), 8000);
      await t.delete(NODE, nodeOf("a"));
    },
    async "all kubelets stop at once"(t) {
      await using kubelets = new Kubelets(t);
      for (const name of ["a", "b"]) await kubelets.add(name);
      await t.compare("they are known", isRegistered);
      for (const name of ["a", "b"]) kubelets.stop(name);
      const areSpared = (view: View): boolean =>
        ["a", "b"].every((name) => hasTaint(name, "NoSchedule")(view) && !evicts(name)(view));
      await t.compare("no pod is evicted", areSpared, 6000);
      kubelets.resume("a");
      await t.setStatus(NODE, nodeOf("a"), {
        conditions: [{ type: "Ready", status: "True", lastHeartbeatTime: "2021-01-01T00:00:00Z" }],
      });
      await t.compare("evictions resume", evicts("b"));
    },
    async "most of a zone with the old label fails"(t) {
      await using kubelets = new Kubelets(t);
      const label = "failure-domain.beta.kubernetes.io/zone";
      for (const name of ["w", "x", "y", "z"]) await kubelets.add(name, { [label]: "healthy" });
      for (const name of ["d", "e"]) await kubelets.add(name, { [label]: t.scope });
      // Whether upstream taints these is a race, so their names keep them out of the comparison.
      const failed = ["failed-a", "failed-b", "failed-c"];
      for (const name of failed)
        await t.create(NODE, name, {
          metadata: { labels: { [label]: t.scope } },
          status: readyIs("Unknown"),
        });
      await t.compare("they are known", isRegistered);
      await t.setStatus(NODE, nodeOf("d"), readyIs("False"));
      await t.compare("the next one is not schedulable", hasTaint("d", "NoSchedule"));
      await t.compare("its pods stay", (view) => !evicts("d")(view));
      for (const name of failed) await t.delete(NODE, name);
    },
    async "all nodes are excluded from the disruption checks"(t) {
      await using kubelets = new Kubelets(t);
      await kubelets.add("a", { "node.kubernetes.io/exclude-disruption": "" });
      await t.compare("it is known", isRegistered);
      await t.setStatus(NODE, nodeOf("a"), readyIs("False"));
      await t.compare("it is tainted", evicts("a"));
    },
  },
};

export const unhealthyZone: Suite = {
  name: "the flags for unhealthy zones",
  controllers: [LIFECYCLE],
  kinds: [NODE],
  flags: [
    "--node-monitor-period=1s",
    "--node-eviction-rate=0.0001",
    "--unhealthy-zone-threshold=0.4",
    "--large-cluster-size-threshold=6",
    "--secondary-node-eviction-rate=10",
  ],
  scripts: {
    async "a large unhealthy zone has the secondary rate"(t) {
      await using kubelets = new Kubelets(t);
      const failure = t.fail(LIFECYCLE, { resources: ["nodes"], names: [nodeOf("a")], times: 1 });
      for (const name of ["a", "b", "c", "d", "e", "f", "g"]) await kubelets.add(name);
      await t.compare("they are known", isRegistered);
      await t.restartManagers(async () => {
        for (const name of ["a", "b", "c"]) await t.setStatus(NODE, nodeOf(name), readyIs("False"));
      });
      await failure.end();
      await t.compare("all are tainted", (view) => ["a", "b", "c"].every((n) => evicts(n)(view)));
    },
  },
};

/** The collector runs every 20 s, and a node must be missing for 40 s. */
const COLLECTION_DELAY = 80_000;

const hasFailed = (pod: string) => (view: View) =>
  view.get("v1/Pod", pod)?.status?.phase === "Failed";
const held = (spec: object): object => ({ metadata: { finalizers: [HOLD] }, spec: podSpec(spec) });

export const podCollection: Suite = {
  name: "pod garbage collection",
  controllers: [POD_GC],
  kinds: ["v1/Pod"],
  scripts: {
    async "the node of a pod is missing"(t) {
      await t.create("v1/Pod", "web", held({ nodeName: nodeOf("gone") }));
      await t.setStatus("v1/Pod", "web", runningPod);
      await t.compare("it has failed", hasFailed("web"), COLLECTION_DELAY);
    },
    async "a missing node cannot be read"(t) {
      t.fail(POD_GC, { verbs: ["get"], names: [nodeOf("gone")] });
      await t.create("v1/Pod", "kept", held({ nodeName: nodeOf("gone") }));
      await t.create("v1/Pod", "web", held({ nodeName: nodeOf("also-gone") }));
      await t.compare("other pods are collected", hasFailed("web"), COLLECTION_DELAY);
    },
    async "an unscheduled pod is terminating"(t) {
      const failure = t.fail(POD_GC, { resources: ["pods/status"], times: 1 });
      await t.create("v1/Pod", "web", held({}));
      await t.delete("v1/Pod", "web");
      await t.compare("it has failed", hasFailed("web"), COLLECTION_DELAY);
      await failure.end();
    },
    async "a node is out of service"(t) {
      const taints = [{ key: "node.kubernetes.io/out-of-service", effect: "NoExecute" }];
      await t.create(NODE, nodeOf("down"), { spec: { taints }, status: readyIs("Unknown") });
      await t.create(NODE, nodeOf("up"), { spec: { taints }, status: readyIs("True") });
      for (const name of ["up", "down"]) {
        await t.create("v1/Pod", name, held({ nodeName: nodeOf(name) }));
        await t.delete("v1/Pod", name, { gracePeriodSeconds: 600 });
      }
      await t.compare("its pod has failed", hasFailed("down"), COLLECTION_DELAY);
    },
  },
};
