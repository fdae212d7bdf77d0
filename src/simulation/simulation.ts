// Creates the simulated nodes, renews their Leases, and runs one controller per kind: a
// StageController if the kind has Stages, and kubun's built-in simulation otherwise.

import { deepEqual } from "../api/equal.ts";
import { type Features, gatesOf } from "../api/features/gates.ts";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { isReady } from "../api/rules/conditions.ts";
import {
  hasFakeAnnotation,
  internalIpOf,
  isSimulatedAddress,
  lacksKubelet,
} from "../api/rules/simulated.ts";
import { timestamp } from "../api/rules/time.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { type Informer, InformerFactory } from "../client/informer.ts";
import { type Collection, collection, nodes, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import type { Component } from "../platform/component.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { SimulatedIpAllocator } from "./addresses.ts";
import { crds, installKwokCrds } from "./crd.ts";
import { type IngressFilter, SimulatedIngresses } from "./ingresses.ts";
import { collectionOf } from "./kinds.ts";
import { isStrict } from "./kubelet/behavior.ts";
import { SimulatedKubelet } from "./kubelet/controller.ts";
import { NodeLeases } from "./leases.ts";
import { ensureNodes } from "./nodes.ts";
import { MAX_REQUESTS } from "./parallel.ts";
import { simulationOptions } from "./settings.ts";
import { compileStage } from "./stage/compile.ts";
import { nodeStages } from "./stage/node-defaults.ts";
import type { StageContext, StageRule } from "./stage/rule.ts";
import type { Stage } from "./stage/types.ts";
import { StageController } from "./stage-controller.ts";
import { SimulatedVolumes } from "./volumes.ts";

export interface SimulationOptions extends Partial<Settings<typeof simulationOptions>>, Features {
  transport: ApiTransport;
  /**
   * Whether the nodes simulated-N reject the pods that a kubelet would. If undefined, new ones
   * do, and existing ones stay as they are.
   */
  strict?: boolean | undefined;
  /** Whether the admission webhooks on those nodes are skipped. Undefined changes no node. */
  skipSimulatedWebhooks?: boolean | undefined;
  /** How many of those nodes an earlier start has created. They are not created again. */
  createdNodes?: number | undefined;
  /** Milliseconds from a pod's creation until its node first looks at it. Default 0. */
  podStartDelay?: number | undefined;
  /**
   * After this many pods of one owner have failed, the nodes leave its further pods pending. A
   * ReplicaSet whose pods are rejected would otherwise create new ones without end.
   */
  maxFailedPods?: number | undefined;
  /** Provisions the volumes of every StorageClass, and not only those of kubun's provisioner. */
  provisionsAllClasses?: boolean | undefined;
  /** Default "cluster.local". */
  clusterDomain?: string | undefined;
  /** Selects the Ingresses that get an address. If absent, none does. */
  ingressFilter?: IngressFilter | undefined;
  /** Custom stages. They replace the default stages of their kind. */
  stages?: readonly Stage[];
  /** Installs KWOK's CRDs if they are missing. */
  installCrds?: boolean;
  /** Simulates every node, not only those with the annotation kwok.x-k8s.io/node. */
  allNodes?: boolean;
  /** Returns numbers in [0, 1). */
  random?: () => number;
  clock?: Clock;
  log?: Logger;
}

const stageObjects = collection<Stage>("kwok.x-k8s.io", "v1alpha1", "stages", "Stage", "Cluster");
const BY_NODE = "node";

const isEstablished = (crd: KubeObject) =>
  !!(crd as { status?: { conditions?: core.NodeCondition[] } }).status?.conditions?.some(
    (c) => (c.type as string) === "Established" && c.status === "True",
  );

interface Controller {
  start(): void;
  stop(): Promise<void>;
}

export class Simulation implements Component {
  readonly name = "simulated nodes";
  readonly #options: SimulationOptions;
  readonly #api: ApiTransport;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #informers: InformerFactory;
  readonly #nodes: Informer<core.Node>;
  readonly #pods: Informer<core.Pod>;
  readonly #recorder: EventRecorder;
  readonly #leases: NodeLeases;
  readonly #podAddresses = SimulatedIpAllocator.forPods();
  readonly #nodeAddresses = SimulatedIpAllocator.forNodes();
  /**
   * IPs allocated to nodes that have no InternalIP in their status, by node name. Pods use them as
   * their hostIP.
   */
  readonly #unpublishedIps = new Map<string, string>();
  /** The names of the nodes that have a kubelet. */
  readonly #realNodes = new Set<string>();
  readonly #configuredRules: readonly StageRule[];
  readonly #settings: Settings<typeof simulationOptions>;
  #controllers: Controller[] = [];
  #podController: Pick<SimulatedKubelet, "enqueue"> | undefined;
  /** Undefined until the Stage CRD is established. */
  #stages: Informer<Stage> | undefined;
  /** A fingerprint of the stages in effect. */
  #fingerprint = "";
  /** Serializes reloads. */
  #reloading: Promise<void> = Promise.resolve();
  #ready = false;
  #stopped = false;

  /** @throws {Error} if a stage is invalid or unsupported */
  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#api = options.transport;
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("simulation");
    this.#settings = withDefaults(simulationOptions, options);
    this.#configuredRules = (options.stages ?? []).flatMap((stage) => compileStage(stage) ?? []);
    const common = { clock: this.#clock, log: this.#log };
    this.#informers = new InformerFactory(this.#api, common);
    this.#nodes = this.#informers.for(nodes);
    this.#pods = this.#informers.for(pods);
    this.#pods.addIndex(BY_NODE, (pod) => (pod.spec.nodeName ? [pod.spec.nodeName] : []));
    this.#recorder = new EventRecorder(this.#api, { component: "kwok", ...common });
    this.#leases = new NodeLeases(
      this.#api,
      this.#settings.nodeLeaseDuration,
      this.#clock,
      this.#log,
      () => this.#nodes.lister.list(),
    );
  }

  async start(): Promise<void> {
    this.#nodes.on({
      add: (node) => this.#onNode(undefined, node),
      update: (before, node) => this.#onNode(before, node),
      delete: ({ metadata: { name = "" } }) => {
        this.#leases.remove(name);
        this.#realNodes.delete(name);
        this.#unpublishedIps.delete(name);
      },
    });
    this.#pods.on({ add: (pod) => this.#keepAddressesOf(pod) });
    const crdInformer = this.#informers.for(crds, {
      fieldSelector: "metadata.name=stages.kwok.x-k8s.io",
    });
    crdInformer.on({
      add: (crd) => this.#onCrd(crd),
      update: (_, crd) => this.#onCrd(crd),
      delete: () =>
        this.#queueReload(async () => {
          this.#stages = undefined;
          await this.#informers.drop(stageObjects);
        }),
    });
    if (this.#options.installCrds) await installKwokCrds(this.#api);
    this.#informers.start();
    await Promise.all([this.#nodes.synced, this.#pods.synced, crdInformer.synced]);
    const { simulatedNodes, nodeCapacity, nodeZones, nodeTaints } = this.#settings;
    const nodeTemplate = {
      capacity: nodeCapacity,
      zones: nodeZones,
      taints: nodeTaints,
      version: this.#options.kubernetesVersion,
      isStrict: this.#options.strict,
      skipsWebhooks: this.#options.skipSimulatedWebhooks,
      nextAddress: () => (this.#hasNoRealNodes ? this.#nodeAddresses.allocate() : undefined),
    };
    await ensureNodes(
      this.#api,
      this.#nodes.lister.list(),
      simulatedNodes,
      nodeTemplate,
      timestamp(this.#clock.now()),
      this.#options.createdNodes,
    );
    this.#leases.start();
    this.#queueReload();
    await this.#reloading;
    this.#ready = true;
  }

  notReady(): string | undefined {
    return this.#ready ? this.#informers.trouble : "waiting for the node and pod caches to sync";
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    await this.#reloading;
    await Promise.all([
      this.#leases.stop(),
      ...this.#controllers.map((controller) => controller.stop()),
    ]);
    await this.#informers.stop();
    await this.#recorder.stop();
  }

  #isFake(node: core.Node | undefined): boolean {
    return node !== undefined && (this.#options.allNodes || hasFakeAnnotation(node));
  }

  #fakeNode(name = ""): core.Node | undefined {
    const node = this.#nodes.lister.get(name);
    return this.#isFake(node) ? node : undefined;
  }

  /**
   * If the cluster has real nodes, simulated nodes publish no InternalIP, because CNI plugins would
   * add routes to that IP.
   */
  get #hasNoRealNodes(): boolean {
    return this.#realNodes.size === 0;
  }

  #onNode(before: core.Node | undefined, node: core.Node): void {
    const name = node.metadata.name!;
    this.#nodeAddresses.markUsed(internalIpOf(node));
    if (!this.#isFake(node)) {
      if (node.status?.nodeInfo?.kubeletVersion && !lacksKubelet(node)) this.#realNodes.add(name);
      return this.#leases.remove(name);
    }
    this.#realNodes.delete(name);
    // Resync the node's pods: they may have reached the cache before the node, or been marked not
    // ready while the node was down.
    const isNew = this.#leases.add(node);
    // A new label may satisfy a volume's nodeAffinity.
    const isRelabeled = isStrict(node) && !deepEqual(node.metadata.labels, before?.metadata.labels);
    if (
      isNew ||
      isRelabeled ||
      (before && (isReady(node) > isReady(before) || isStrict(node) !== isStrict(before)))
    )
      for (const pod of this.#pods.lister.byIndex(BY_NODE, name)) this.#podController?.enqueue(pod);
  }

  #onCrd(crd: KubeObject): void {
    if (this.#stages || !isEstablished(crd)) return;
    const stages = this.#informers.for(stageObjects);
    this.#stages = stages;
    const change = () => this.#queueReload();
    stages.on({ add: change, update: change, delete: change });
  }

  /** Queues a reload of the stages. */
  #queueReload(before?: () => Promise<void>): void {
    this.#reloading = this.#reloading.then(async () => {
      await before?.();
      if (!this.#stopped) await this.#reload();
    });
  }

  async #reload(): Promise<void> {
    const rules = Map.groupBy(
      [...this.#configuredRules, ...this.#compileClusterStages()],
      (rule) => rule.kind,
    );
    const key = stringifyJson(
      [...rules].map(([kind, kindRules]) => [kind, kindRules.map((r) => r.name)]),
    );
    const versions = (this.#stages?.lister.list() ?? [])
      .map((s) => s.metadata.resourceVersion)
      .join();
    // An earlier reload may already have covered this change.
    if (this.#fingerprint === key + versions) return;
    this.#fingerprint = key + versions;
    await Promise.all(this.#controllers.map((controller) => controller.stop()));
    this.#controllers = this.#defaultControllers(rules);
    for (const [kind, kindRules] of rules) {
      const resource =
        kind === "v1/Node"
          ? nodes
          : kind === "v1/Pod"
            ? pods
            : await collectionOf(this.#api, kind).catch(() => undefined);
      if (resource)
        this.#controllers.push(
          this.#stageController(resource as Collection<KubeObject>, kindRules),
        );
      else
        this.#log.warn("Ignoring stages for a kind that the API server does not serve", {
          kind,
          stages: kindRules.map((r) => r.name).join(),
        });
    }
    for (const controller of this.#controllers) controller.start();
  }

  /** Creates the controllers for the kinds that have no Stages. */
  #defaultControllers(rulesByKind: ReadonlyMap<string, unknown>): Controller[] {
    const { ingressFilter: filter, kubernetesVersion } = this.#options;
    const common = {
      informers: this.#informers,
      recorder: this.#recorder,
      clock: this.#clock,
      log: this.#log,
    };
    const candidateNodes = () =>
      this.#hasNoRealNodes ? this.#nodes.lister.list().filter((node) => this.#isFake(node)) : [];
    const publishedIp = ({ metadata }: core.Node) =>
      this.#hasNoRealNodes ? this.#nodeIp(metadata.name!) : undefined;
    const controllers: Controller[] = [];
    if (!rulesByKind.has("v1/Node"))
      controllers.push(this.#stageController(nodes, nodeStages(publishedIp, kubernetesVersion)));
    if (!rulesByKind.has("v1/Pod")) {
      const kubelet = new SimulatedKubelet({
        ...common,
        nodeOf: ({ spec }) => this.#fakeNode(spec.nodeName),
        podsOn: (node) => this.#pods.lister.byIndex(BY_NODE, node),
        nodeIp: (node) => this.#nodeIp(node),
        allocateIP: () => this.#podAddresses.allocate(),
        gates: gatesOf(this.#options),
        clusterDomain: this.#options.clusterDomain ?? "cluster.local",
        podStartDelay: this.#options.podStartDelay,
        maxFailedPods: this.#options.maxFailedPods,
        workers: MAX_REQUESTS,
      });
      this.#podController = kubelet;
      controllers.push(kubelet);
    }
    if (!rulesByKind.has("v1/PersistentVolumeClaim"))
      controllers.push(
        new SimulatedVolumes({
          ...common,
          getNode: (name) => this.#fakeNode(name),
          candidateNodes,
          provisionsAllClasses: this.#options.provisionsAllClasses,
        }),
      );
    if (filter && !rulesByKind.has("networking.k8s.io/v1/Ingress"))
      controllers.push(
        new SimulatedIngresses({
          ...common,
          filter,
          address: () => candidateNodes().slice(0, 1).map(publishedIp)[0],
        }),
      );
    return controllers;
  }

  #compileClusterStages(): StageRule[] {
    return (this.#stages?.lister.list() ?? []).flatMap((stage) => {
      try {
        return compileStage(stage) ?? [];
      } catch (error) {
        this.#log.warn("Ignoring unsupported stage", { err: (error as Error).message });
        this.#recorder.event(
          referenceTo(stage, stageObjects),
          "Warning",
          "StageNotSupported",
          (error as Error).message,
        );
        return [];
      }
    });
  }

  #stageController(resource: Collection<KubeObject>, rules: readonly StageRule[]): StageController {
    const controller = new StageController({
      collection: resource,
      rules,
      informer: this.#informers.for(resource),
      isManaged: (object) => this.#isManaged(resource, object),
      context: { nodeIp: (node) => this.#nodeIp(node), podIp: (pod) => this.#podIp(pod) },
      api: this.#api,
      recorder: this.#recorder,
      random: this.#options.random ?? Math.random,
      clock: this.#clock,
      log: this.#log,
    });
    if (resource === (pods as Collection<KubeObject>)) this.#podController = controller;
    return controller;
  }

  #isManaged(resource: Collection<KubeObject>, object: KubeObject): boolean {
    if (resource.resource === nodes.resource && resource.group === "")
      return this.#isFake(object as core.Node);
    if (resource.resource !== pods.resource || resource.group !== "") return true;
    return this.#fakeNode((object as core.Pod).spec.nodeName) !== undefined;
  }

  /** After a restart, only its pods tell the IP of a node that publishes none. */
  #keepAddressesOf({ spec: { nodeName }, status: { podIP, hostIP } = {} }: core.Pod): void {
    this.#podAddresses.markUsed(podIP);
    if (!nodeName || !hostIP || !isSimulatedAddress(hostIP)) return;
    this.#nodeAddresses.markUsed(hostIP);
    if (!this.#unpublishedIps.has(nodeName)) this.#unpublishedIps.set(nodeName, hostIP);
  }

  #nodeIp(node: string): string {
    const published = internalIpOf(this.#nodes.lister.get(node));
    if (!published && !this.#unpublishedIps.has(node))
      this.#unpublishedIps.set(node, this.#nodeAddresses.allocate());
    return published ?? this.#unpublishedIps.get(node)!;
  }

  #podIp({ node, hostNetwork }: Parameters<StageContext["podIp"]>[0]): string | undefined {
    return hostNetwork ? this.#nodeIp(node) : this.#podAddresses.allocate();
  }
}
