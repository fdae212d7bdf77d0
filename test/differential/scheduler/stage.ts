// A cluster without controllers or kubelets, so that a test can play their parts beside a scheduler.
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { Cluster } from "../../../src/library/cluster.ts";
import { Scheduler } from "../../../src/scheduler/scheduler.ts";
import { until } from "../../../src/testing/until.ts";
import { comparedVersion, upstream } from "../setup.ts";

export type Implementation = "kubun" | "upstream";

/** Pods that request this resource are sent to the extender. */
export const MANAGED = "example.com/managed";

/** The options of a patch of the status. */
export const status = { subresource: "status" } as const;

/** Answers a call to the extender. */
export type ExtenderHandler = (verb: string, args: Record<string, unknown>) => object;

/** Nodes and pods of different cases keep apart by this label. */
const CASE_LABEL = "case";

export class Stage {
  readonly cluster: Cluster;
  readonly name: string;
  extender: ExtenderHandler = () => ({});

  constructor(cluster: Cluster, name: string) {
    this.cluster = cluster;
    this.name = name;
  }

  /** The name of one of the case's cluster-scoped objects. */
  global(name: string): string {
    return `${this.name}-${name}`;
  }

  async node(name: string, cpu = "2"): Promise<void> {
    const labels = { [CASE_LABEL]: this.name, host: name };
    await this.cluster.in("v1/Node").create({
      metadata: { name: this.global(name), labels },
      spec: {},
      status: { allocatable: { cpu, memory: "8Gi", pods: "100" } },
    } as core.Node);
  }

  /** Creates a pod that requests `cpu`. With `node`, it is bound already. */
  pod(name: string, { cpu = "1", node, isManaged, ...spec }: PodOptions = {}): Promise<core.Pod> {
    const managed = isManaged ? { [MANAGED]: "1" } : {};
    const resources = { requests: { cpu, ...managed }, limits: managed };
    return this.cluster.in("v1/Pod", this.name).create({
      metadata: { name },
      spec: {
        containers: [{ name: "c", image: "c", resources }],
        ...(node && { nodeName: this.global(node) }),
        ...spec,
        nodeSelector: { [CASE_LABEL]: this.name, ...spec.nodeSelector },
      },
    } as core.Pod);
  }

  /**
   * Waits until the scheduler has seen the nodes, pods and storage objects that exist now. It has an
   * informer for each kind, so it could otherwise try a later pod without them.
   */
  async untilSeen(): Promise<void> {
    // The scheduler reserves this PV only once it knows the newest object of each kind.
    const marker = new Stage(this.cluster, `marker-${this.name}`);
    const { name } = marker;
    const metadata = { name };
    const spec = { storageClassName: name, accessModes: ["ReadWriteOnce"] };
    const volumes = this.cluster.in("v1/PersistentVolume");
    await this.cluster.in("v1/Namespace").create({ metadata, spec: {} });
    await marker.node("node");
    await this.cluster.in("storage.k8s.io/v1/StorageClass").create({
      metadata,
      provisioner: "kubernetes.io/no-provisioner",
      volumeBindingMode: "WaitForFirstConsumer",
    });
    await volumes.create({
      metadata,
      spec: { ...spec, capacity: { storage: "1Gi" }, hostPath: { path: "/marker" } },
    } as core.PersistentVolume);
    await this.cluster.in("v1/PersistentVolumeClaim", name).create({
      metadata,
      spec: { ...spec, resources: { requests: { storage: "1Gi" } } },
    } as core.PersistentVolumeClaim);
    await marker.pod(name, { volumes: [{ name, persistentVolumeClaim: { claimName: name } }] });
    let changes = 0;
    await until("the scheduler to catch up", async () => {
      // Upstream can retry the pod before its cache has the PV, and then needs another change.
      const change = { status: { phase: "Available", message: String(changes++) } } as const;
      return (await volumes.patch(name, change, status)).spec.claimRef !== undefined;
    });
  }

  get(name: string): Promise<core.Pod> {
    return this.cluster.in("v1/Pod", this.name).get(name);
  }

  /** Waits until the pod is bound, and returns its node. */
  async nodeOf(pod: string): Promise<string> {
    const node = await until(`${pod} to be bound`, async () => (await this.get(pod)).spec.nodeName);
    return node.slice(this.name.length + 1);
  }

  /** Waits until an attempt has failed for this reason, or the pod is bound. */
  outcomeOf(pod: string, reason: "SchedulerError" | "Unschedulable"): Promise<string> {
    return until(`an outcome for ${pod}`, async () => {
      const { spec, status } = await this.get(pod);
      if (spec.nodeName) return "bound";
      const condition = status?.conditions?.find((one) => one.type === "PodScheduled");
      return condition?.reason === reason && condition.message?.replaceAll(`${this.name}-`, "");
    });
  }

  /** Waits for a preemption, and returns the names of the terminating pods. */
  victims(count = 1): Promise<string[]> {
    return until("victims", async () => {
      const { items } = await this.cluster.in("v1/Pod", this.name).list();
      const terminating = items.filter((pod) => pod.metadata.deletionTimestamp);
      return terminating.length >= count && terminating.map((pod) => pod.metadata.name!);
    });
  }
}

interface PodOptions extends Partial<core.PodSpec> {
  cpu?: string;
  node?: string;
  isManaged?: boolean;
}

export interface Stages extends AsyncDisposable {
  /** Creates a namespace for a case. Cases run one at a time, because they share the extender. */
  next(): Promise<Stage>;
}

export async function startStages(implementation: Implementation): Promise<Stages> {
  await using resources = new AsyncDisposableStack();
  let current: Stage;
  const extender = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const verb = new URL(request.url).pathname.slice(1);
      return Response.json(current.extender(verb, await request.json()));
    },
  });
  resources.defer(() => extender.stop(true));
  const configuration = configurationWith(`http://127.0.0.1:${extender.port}`);
  const cluster = resources.use(
    await Cluster.start({
      kubernetesVersion: comparedVersion,
      apiServerArgs: ["disable-admission-plugins=TaintNodesByCondition,ServiceAccount"],
      controllerManagerArgs: ["controllers=serviceaccount-controller"],
      // Injected faults do not reach the built-in scheduler.
      schedulerConfig: { profiles: [{ schedulerName: "unused" }] },
    }),
  );
  const run = implementation === "kubun" ? runKubun : runUpstream;
  resources.use(await run(cluster, configuration));
  await cluster
    .in("scheduling.k8s.io/v1/PriorityClass")
    .create({ metadata: { name: "high" }, value: 1000 });
  let count = 0;
  const owned = resources.move();
  return {
    async next() {
      current = new Stage(cluster, `case${count++}`);
      await cluster.in("v1/Namespace").create({ metadata: { name: current.name }, spec: {} });
      return current;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

function configurationWith(urlPrefix: string): object {
  const managedResources = [{ name: MANAGED, ignoredByScheduler: true }];
  const verbs = { preemptVerb: "preempt", bindVerb: "bind" };
  const preemption = { minCandidateNodesAbsolute: 2, minCandidateNodesPercentage: 0 };
  return {
    podMaxBackoffSeconds: 1,
    profiles: [{ pluginConfig: [{ name: "DefaultPreemption", args: preemption }] }],
    extenders: [{ urlPrefix, ...verbs, ignorable: true, managedResources }],
  };
}

async function runKubun(cluster: Cluster, configuration: object): Promise<AsyncDisposable> {
  const { transport } = cluster.client;
  const kubernetesVersion = comparedVersion;
  const scheduler = new Scheduler({ transport, configuration, kubernetesVersion });
  await scheduler.start();
  return { [Symbol.asyncDispose]: () => scheduler.stop() };
}

async function runUpstream(cluster: Cluster, configuration: object): Promise<AsyncDisposable> {
  const kubeconfig = await cluster.kubeconfig();
  const file = join(dirname(kubeconfig), "scheduler.json");
  const header = {
    apiVersion: "kubescheduler.config.k8s.io/v1",
    kind: "KubeSchedulerConfiguration",
  };
  const clientConnection = { kubeconfig, qps: -1 };
  writeFileSync(file, JSON.stringify({ ...header, ...configuration, clientConnection }));
  const flags = [`--config=${file}`, "--leader-elect=false", "--secure-port=0"];
  const child = Bun.spawn([upstream("kube-scheduler"), ...flags], { stderr: "ignore" });
  return {
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}
