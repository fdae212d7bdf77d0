// Creates the simulated nodes, keeps their Leases, and runs a stage controller for each kind.

import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { timestamp } from "../api/rules/time.ts";
import { FAKE_NODE_ANNOTATION } from "../api/rules/well-known.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { type Informer, InformerFactory } from "../client/informer.ts";
import { type Collection, collection, nodes, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { PodAddresses } from "./addresses.ts";
import { crds, installStageCrd } from "./crd.ts";
import { collectionOf } from "./kinds.ts";
import { NodeLeases } from "./leases.ts";
import { ensureNodes } from "./nodes.ts";
import { simulationOptions } from "./settings.ts";
import { compileStage } from "./stage/compile.ts";
import { fastStages } from "./stage/fast.ts";
import type { Rule, StageContext } from "./stage/rule.ts";
import type { Stage } from "./stage/types.ts";
import { StageController } from "./stage-controller.ts";

export interface SimulationOptions extends Partial<Settings<typeof simulationOptions>> {
  transport: ApiTransport;
  /** The version that the simulated kubelets report. */
  kubernetesVersion?: KubernetesVersion;
  /** Custom stages. They replace the default stages of their kind. */
  stages?: readonly Stage[];
  /** Installs the Stage CRD if it is missing. */
  definesStages?: boolean;
  /** Simulates every node, not only those with the annotation kwok.x-k8s.io/node. */
  allNodes?: boolean;
  /** From 0 to less than 1. */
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

/** Groups rules by kind. Nodes and pods get the default stages unless they have custom ones. */
function rulesOf(stages: readonly Rule[]): Map<string, Rule[]> {
  const custom = Map.groupBy(stages, (rule) => rule.kind);
  return new Map([...Map.groupBy(fastStages, (rule) => rule.kind), ...custom]);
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
  readonly #addresses = new PodAddresses();
  readonly #configuredRules: readonly Rule[];
  readonly #version: KubernetesVersion | undefined;
  readonly #settings: Settings<typeof simulationOptions>;
  #controllers: StageController[] = [];
  #podController: StageController | undefined;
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
    this.#version = options.kubernetesVersion;
    this.#configuredRules = (options.stages ?? []).flatMap((stage) => compileStage(stage) ?? []);
    const common = { clock: this.#clock, log: this.#log };
    this.#informers = new InformerFactory(this.#api, common);
    this.#nodes = this.#informers.for(nodes);
    this.#pods = this.#informers.for(pods);
    this.#pods.addIndex(BY_NODE, (pod) => (pod.spec.nodeName ? [pod.spec.nodeName] : []));
    this.#recorder = new EventRecorder(this.#api, { component: "kwok", ...common });
    this.#leases = new NodeLeases(this.#api, this.#settings.nodeLeaseDuration, this.#clock, this.#log);
  }

  async start(): Promise<void> {
    this.#nodes.on({
      add: (node) => this.#onNode(node),
      update: (_, node) => this.#onNode(node),
      delete: (node) => this.#leases.remove(node.metadata.name!),
    });
    this.#pods.on({ add: (pod) => this.#addresses.markUsed(pod.status?.podIP) });
    const crdInformer = this.#informers.for(crds, { fieldSelector: "metadata.name=stages.kwok.x-k8s.io" });
    crdInformer.on({
      add: (crd) => this.#onCrd(crd),
      update: (_, crd) => this.#onCrd(crd),
      delete: () =>
        this.#queueReload(async () => {
          this.#stages = undefined;
          await this.#informers.drop(stageObjects);
        }),
    });
    if (this.#options.definesStages) await installStageCrd(this.#api);
    this.#informers.start();
    await Promise.all([this.#nodes.synced, this.#pods.synced, crdInformer.synced]);
    const { simulatedNodes, nodeCapacity, nodeZones, nodeTaints } = this.#settings;
    const shape = { capacity: nodeCapacity, zones: nodeZones, taints: nodeTaints, version: this.#version };
    await ensureNodes(this.#api, this.#nodes.lister.list(), simulatedNodes, shape, timestamp(this.#clock.now()));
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
    await Promise.all([this.#leases.stop(), ...this.#controllers.map((controller) => controller.stop())]);
    await this.#informers.stop();
    await this.#recorder.stop();
  }

  #isFake(node: core.Node | undefined): boolean {
    return node !== undefined && (this.#options.allNodes || node.metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined);
  }

  #onNode(node: core.Node): void {
    if (!this.#isFake(node)) return this.#leases.remove(node.metadata.name!);
    // The node's pods may have reached the cache first.
    if (this.#leases.add(node))
      for (const pod of this.#pods.lister.byIndex(BY_NODE, node.metadata.name!)) this.#podController?.enqueue(pod);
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
    const rules = rulesOf([...this.#configuredRules, ...this.#compiled()]);
    const key = JSON.stringify([...rules].map(([kind, all]) => [kind, all.map((r) => r.name)]));
    const versions = (this.#stages?.lister.list() ?? []).map((s) => s.metadata.resourceVersion).join();
    // An earlier reload may already have covered this change.
    if (this.#fingerprint === key + versions) return;
    this.#fingerprint = key + versions;
    await Promise.all(this.#controllers.map((controller) => controller.stop()));
    this.#controllers = [];
    for (const [kind, all] of rules) {
      const of = kind === "v1/Node" ? nodes : kind === "v1/Pod" ? pods : await collectionOf(this.#api, kind).catch(() => undefined);
      if (of) this.#controllers.push(this.#startController(of as Collection<KubeObject>, all));
      else this.#log.warn("Ignoring stages for a kind that the API server does not serve", { kind, stages: all.map((r) => r.name).join() });
    }
    this.#podController = this.#controllers[[...rules.keys()].indexOf("v1/Pod")];
  }

  #compiled(): Rule[] {
    return (this.#stages?.lister.list() ?? []).flatMap((stage) => {
      try {
        return compileStage(stage) ?? [];
      } catch (error) {
        this.#log.warn("Ignoring unsupported stage", { err: (error as Error).message });
        this.#recorder.event(referenceTo(stage, stageObjects), "Warning", "StageNotSupported", (error as Error).message);
        return [];
      }
    });
  }

  #startController(of: Collection<KubeObject>, rules: readonly Rule[]): StageController {
    const controller = new StageController({
      of,
      rules,
      informer: this.#informers.for(of),
      isManaged: (object) => this.#isManaged(of, object),
      context: { nodeIp: (node) => this.#nodeIp(node), podIp: (pod) => this.#podIp(pod) },
      api: this.#api,
      recorder: this.#recorder,
      random: this.#options.random ?? Math.random,
      clock: this.#clock,
      log: this.#log,
    });
    controller.start();
    return controller;
  }

  #isManaged(of: Collection<KubeObject>, object: KubeObject): boolean {
    if (of.resource === nodes.resource && of.group === "") return this.#isFake(object as core.Node);
    if (of.resource !== pods.resource || of.group !== "") return true;
    const { nodeName } = (object as core.Pod).spec;
    return !!nodeName && this.#isFake(this.#nodes.lister.get(nodeName));
  }

  #nodeIp(node: string): string | undefined {
    return this.#nodes.lister.get(node)?.status?.addresses?.find((a) => a.type === "InternalIP")?.address;
  }

  #podIp({ node, hostNetwork }: Parameters<StageContext["podIp"]>[0]): string | undefined {
    return hostNetwork ? this.#nodeIp(node) : this.#addresses.allocate();
  }
}
