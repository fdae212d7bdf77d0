// Two clusters with kubun's API server. One has kubun's controllers and scheduler, the other
// upstream's.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { FeatureGates } from "../../../src/api/features/gates.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import { minorOf, parseKubernetesVersion } from "../../../src/api/version.ts";
import { InformerFactory } from "../../../src/client/informer.ts";
import { builtin, type Collection } from "../../../src/client/resources.ts";
import { Cluster } from "../../../src/library/cluster.ts";
import { until } from "../../../src/testing/until.ts";
import { gatesBeside, gatesFlag, upstream, type Versions } from "../setup.ts";
import { hasDevices } from "./devices.ts";
import type { Kind } from "./scenario.ts";
import { Side } from "./side.ts";

const compared: readonly Kind[] = [
  "v1/Pod",
  "v1/Node",
  "v1/Endpoints",
  "v1/Event",
  "v1/PersistentVolume",
  "v1/PersistentVolumeClaim",
  "v1/ResourceQuota",
  "apps/v1/ControllerRevision",
  "apps/v1/DaemonSet",
  "apps/v1/Deployment",
  "apps/v1/ReplicaSet",
  "apps/v1/StatefulSet",
  "batch/v1/Job",
  "discovery.k8s.io/v1/EndpointSlice",
  "policy/v1/PodDisruptionBudget",
  "resource.k8s.io/v1/ResourceClaim",
];

const controllers = [
  "daemonset",
  "deployment",
  "device-taint-eviction",
  "disruption",
  "endpoints",
  "endpointslice",
  "garbage-collector",
  "job",
  "persistentvolume-binder",
  "persistentvolume-protection",
  "persistentvolumeclaim-protection",
  "replicaset",
  "resourceclaim",
  "resourcequota",
  "statefulset",
  "taint-eviction",
].map((name) => `${name}-controller`);

/** The default weights, times 200, leave TaintToleration only the ties to break. */
const weights = {
  TaintToleration: 1,
  NodeResourcesFit: 200,
  NodeResourcesBalancedAllocation: 200,
  NodeAffinity: 400,
  PodTopologySpread: 400,
  InterPodAffinity: 400,
  DynamicResources: 400,
  VolumeBinding: 200,
};
function schedulerConfigOf(versions: Versions): object {
  const plugins = Object.entries(weights).filter(
    ([name]) => name !== "DynamicResources" || hasDevices(versions.kubun),
  );
  const multiPoint = { enabled: plugins.map(([name, weight]) => ({ name, weight })) };
  // This plugin has a score since 1.35.
  const score = { disabled: minorOf(versions.upstream) < 35 ? [{ name: "DynamicResources" }] : [] };
  return { podMaxBackoffSeconds: 1, profiles: [{ plugins: { multiPoint, score } }] };
}

const onSince135 = ["DeploymentReplicaSetTerminatingReplicas", "NominatedNodeNameForExpectation"];

export class Pair implements AsyncDisposable {
  readonly #resources = new AsyncDisposableStack();
  readonly #clusters: { cluster: Cluster; sides: Map<string, Side>; nominates: boolean }[] = [];
  readonly #apiServerArgs: string[];
  #scopes = 0;

  private constructor(disabledPlugins: readonly string[]) {
    // Without the node lifecycle controller, nothing would remove the taint of a new node.
    const plugins = ["TaintNodesByCondition", ...disabledPlugins];
    this.#apiServerArgs = [`disable-admission-plugins=${plugins.join()}`];
  }

  /** @param disabledPlugins admission plugins to turn off */
  static async start(versions: Versions, disabledPlugins: readonly string[] = []): Promise<Pair> {
    const pair = new Pair(disabledPlugins);
    try {
      await pair.#addCluster(versions, controllers, schedulerConfigOf(versions));
      await pair.#runUpstream(
        await pair.#addCluster(versions, [], { profiles: [{ schedulerName: "unused" }] }),
        versions,
      );
    } catch (error) {
      await pair[Symbol.asyncDispose]();
      throw error;
    }
    return pair;
  }

  /** Ours, then upstream's. */
  get clusters(): Cluster[] {
    return this.#clusters.map(({ cluster }) => cluster);
  }

  /** A new namespace in each cluster. */
  async newScope(): Promise<readonly [ours: Side, upstream: Side]> {
    const name = `scope${String(this.#scopes++).padStart(4, "0")}`;
    const sides = this.#clusters.map(async ({ cluster, sides, nominates }) => {
      await cluster.in("v1/Namespace").create({ metadata: { name }, spec: {} });
      return sides.set(name, new Side(cluster.client.transport, name, nominates)).get(name)!;
    });
    return (await Promise.all(sides)) as [Side, Side];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #addCluster(
    versions: Versions,
    ownControllers: readonly string[],
    schedulerConfig: object,
  ): Promise<Cluster> {
    const controllerManagerArgs = [
      `controllers=${["serviceaccount-controller", ...ownControllers].join()}`,
    ];
    const features = {
      kubernetesVersion: versions.kubun,
      featureGates: gatesBeside(versions, onSince135),
    };
    const apiServerArgs = this.#apiServerArgs;
    const cluster = this.#resources.use(
      await Cluster.start({ ...features, apiServerArgs, controllerManagerArgs, schedulerConfig }),
    );
    const sides = new Map<string, Side>();
    const informers = this.#resources.use(new InformerFactory(cluster.client.transport));
    const served = compared.filter(
      (kind) => hasDevices(versions.kubun) || !kind.startsWith("resource."),
    );
    for (const of of served.map((kind) => builtin(kind) as Collection<KubeObject>)) {
      const observe = (object: KubeObject, isDeleted = false): void =>
        sides
          .get(object.metadata.namespace ?? object.metadata.name!.split("-")[0]!)
          ?.observe({ ...object, kind: of.kind }, isDeleted);
      informers.for(of).on({
        add: (object) => observe(object),
        update: (_, object) => observe(object),
        delete: (object) => observe(object, true),
      });
    }
    informers.start();
    const gates = new FeatureGates(features.featureGates, parseKubernetesVersion(versions.kubun));
    this.#clusters.push({
      cluster,
      sides,
      nominates: gates.enabled("NominatedNodeNameForExpectation"),
    });
    return cluster;
  }

  async #runUpstream(cluster: Cluster, versions: Versions): Promise<void> {
    const kubeconfig = await cluster.kubeconfig();
    const file = (name: string): string => join(dirname(kubeconfig), name);
    const header = {
      apiVersion: "kubescheduler.config.k8s.io/v1",
      kind: "KubeSchedulerConfiguration",
    };
    writeFileSync(
      file("scheduler.json"),
      JSON.stringify({
        ...header,
        ...schedulerConfigOf(versions),
        clientConnection: { kubeconfig, qps: -1 },
      }),
    );
    const flags = {
      "kube-scheduler": [`--config=${file("scheduler.json")}`],
      "kube-controller-manager": [
        `--kubeconfig=${kubeconfig}`,
        `--controllers=${controllers.join()}`,
        "--kube-api-qps=-1",
        // See the accepted differences. kubun keeps the default, so its count has to be right
        // without this.
        "--resource-quota-sync-period=5s",
      ],
    };
    const children = Object.entries(flags).map(([program, own]) => {
      const command = [
        upstream(program),
        ...own,
        ...versions.flags,
        gatesFlag(gatesBeside(versions, onSince135)),
        "--leader-elect=false",
        "--secure-port=0",
      ];
      const child = Bun.spawn(command, {
        stdout: "ignore",
        stderr: Bun.file(file(`${program}.log`)),
      });
      this.#resources.defer(async () => {
        child.kill("SIGKILL");
        await child.exited;
      });
      return { program, child };
    });
    // The controllers start one by one, as their informers sync. The Job's pod stays unschedulable.
    const budgets = cluster.in("policy/v1/PodDisruptionBudget", "default");
    const volumes = cluster.in("v1/PersistentVolume");
    await budgets.create({ metadata: { name: "probe" }, spec: {} });
    await volumes.create({
      metadata: { name: "probe" },
      spec: {
        capacity: { storage: "1" },
        accessModes: ["ReadOnlyMany"],
        hostPath: { path: "/probe" },
      },
    });
    const template = {
      spec: {
        restartPolicy: "Never",
        nodeSelector: { pool: "none" },
        containers: [{ name: "c", image: "probe" }],
      },
    };
    await cluster.apply({
      apiVersion: "batch/v1",
      kind: "Job",
      metadata: { name: "probe" },
      spec: { template },
    } as KubeObject);
    const bothWork = async (): Promise<boolean> => {
      const { program } = children.find(({ child }) => child.exitCode !== null) ?? {};
      if (program)
        throw new Error(
          `${program} exited:\n${(await Bun.file(file(`${program}.log`)).text()).slice(-4000)}`,
        );
      if (
        !(await budgets.get("probe")).status?.observedGeneration ||
        (await volumes.get("probe")).status?.phase !== "Available"
      )
        return false;
      return (await cluster.in("v1/Pod", "default").list()).items.some(
        (pod) => pod.status?.conditions?.length,
      );
    };
    await until("upstream's controller manager and scheduler", bothWork, { productDelay: 80_000 });
  }
}
