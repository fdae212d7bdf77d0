// Simulated nodes and what runs on them: no containers, only objects that change as
// if there were some. Stands in for KWOK.

import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { timestamp } from "../api/rules/time.ts";
import { FAKE_NODE_ANNOTATION } from "../api/rules/well-known.ts";
import type { KubernetesVersion } from "../api/version.ts";
import { type Clock, realClock } from "../client/clock.ts";
import { EventRecorder, referenceTo } from "../client/events.ts";
import { type Informer, InformerFactory } from "../client/informer.ts";
import { type Collection, collection, nodes, pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Component } from "../platform/component.ts";
import { type Logger, logger } from "../platform/log.ts";
import { PodAddresses } from "./addresses.ts";
import { defineStages, definitions } from "./definition.ts";
import { collectionOf } from "./kinds.ts";
import { NodeLeases } from "./leases.ts";
import { ensureNodes } from "./made-nodes.ts";
import { Player } from "./player.ts";
import { simulationOptions } from "./settings.ts";
import { compileStage } from "./stage/compile.ts";
import { fastStages } from "./stage/fast.ts";
import type { Rule, Surroundings } from "./stage/rule.ts";
import type { Stage } from "./stage/types.ts";

export interface SimulationOptions extends Partial<Settings<typeof simulationOptions>> {
  transport: ApiTransport;
  /** Of the nodes that it makes. */
  kubernetesVersion?: KubernetesVersion;
  /** Stages of the user's. A kind that some are for has only those. */
  stages?: readonly Stage[];
  /** Gives the cluster KWOK's definition of stages, if it has none. */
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

const isEstablished = (definition: KubeObject) =>
  !!(definition as { status?: { conditions?: core.NodeCondition[] } }).status?.conditions?.some(
    (c) => (c.type as string) === "Established" && c.status === "True",
  );

/** Rules by the kind that they are for. Those for nodes and pods hold where nobody gives others. */
function rulesOf(stages: readonly Rule[]): Map<string, Rule[]> {
  const own = Map.groupBy(stages, (rule) => rule.kind);
  return new Map([...Map.groupBy(fastStages, (rule) => rule.kind), ...own]);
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
  readonly #given: readonly Rule[];
  readonly #version: KubernetesVersion | undefined;
  readonly #settings: Settings<typeof simulationOptions>;
  #players: Player[] = [];
  #ofPods: Player | undefined;
  /** The cluster's own stages, once it has the definition. */
  #stages: Informer<Stage> | undefined;
  /** What is played by at the moment. */
  #playing = "";
  /** Changes of stages, one after the other. */
  #changing: Promise<void> = Promise.resolve();
  #ready = false;
  #stopped = false;

  /** @throws {Error} for stages that can't be followed */
  constructor(options: SimulationOptions) {
    this.#options = options;
    this.#api = options.transport;
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("simulation");
    this.#settings = withDefaults(simulationOptions, options);
    this.#version = options.kubernetesVersion;
    this.#given = (options.stages ?? []).flatMap((stage) => compileStage(stage) ?? []);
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
      add: (node) => this.#nodeSeen(node),
      update: (_, node) => this.#nodeSeen(node),
      delete: (node) => this.#leases.drop(node.metadata.name!),
    });
    this.#pods.on({ add: (pod) => this.#addresses.seen(pod.status?.podIP) });
    const known = this.#informers.for(definitions, { fieldSelector: "metadata.name=stages.kwok.x-k8s.io" });
    known.on({
      add: (definition) => this.#definitionSeen(definition),
      update: (_, definition) => this.#definitionSeen(definition),
      delete: () =>
        this.#change(async () => {
          this.#stages = undefined;
          await this.#informers.drop(stageObjects);
        }),
    });
    if (this.#options.definesStages) await defineStages(this.#api);
    this.#informers.start();
    await Promise.all([this.#nodes.synced, this.#pods.synced, known.synced]);
    const { simulatedNodes, nodeCapacity, nodeZones, nodeTaints } = this.#settings;
    const shape = { capacity: nodeCapacity, zones: nodeZones, taints: nodeTaints, version: this.#version };
    await ensureNodes(this.#api, this.#nodes.lister.list(), simulatedNodes, shape, timestamp(this.#clock.now()));
    this.#leases.start();
    this.#change();
    await this.#changing;
    this.#ready = true;
  }

  notReady(): string | undefined {
    return this.#ready ? this.#informers.trouble : "waiting for the node and pod caches to sync";
  }

  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    await this.#changing;
    await Promise.all([this.#leases.stop(), ...this.#players.map((player) => player.stop())]);
    await this.#informers.stop();
    await this.#recorder.stop();
  }

  #isFake(node: core.Node | undefined): boolean {
    return node !== undefined && (this.#options.allNodes || node.metadata.annotations?.[FAKE_NODE_ANNOTATION] !== undefined);
  }

  #nodeSeen(node: core.Node): void {
    if (!this.#isFake(node)) return this.#leases.drop(node.metadata.name!);
    // Pods may have been there first.
    if (this.#leases.keep(node)) for (const pod of this.#pods.lister.byIndex(BY_NODE, node.metadata.name!)) this.#ofPods?.look(pod);
  }

  #definitionSeen(definition: KubeObject): void {
    if (this.#stages || !isEstablished(definition)) return;
    const stages = this.#informers.for(stageObjects);
    this.#stages = stages;
    const change = () => this.#change();
    stages.on({ add: change, update: change, delete: change });
  }

  /** Plays by the stages that there are now. */
  #change(before?: () => Promise<void>): void {
    this.#changing = this.#changing.then(async () => {
      await before?.();
      if (!this.#stopped) await this.#replay();
    });
  }

  async #replay(): Promise<void> {
    const rules = rulesOf([...this.#given, ...this.#compiled()]);
    const key = JSON.stringify([...rules].map(([kind, all]) => [kind, all.map((r) => r.name)]));
    const versions = (this.#stages?.lister.list() ?? []).map((s) => s.metadata.resourceVersion).join();
    // Several stages come one after the other.
    if (this.#playing === key + versions) return;
    this.#playing = key + versions;
    await Promise.all(this.#players.map((player) => player.stop()));
    this.#players = [];
    for (const [kind, all] of rules) {
      const of = kind === "v1/Node" ? nodes : kind === "v1/Pod" ? pods : await collectionOf(this.#api, kind).catch(() => undefined);
      if (of) this.#players.push(this.#player(of as Collection<KubeObject>, all));
      else this.#log.warn("Ignoring stages for a kind that the API server does not serve", { kind, stages: all.map((r) => r.name).join() });
    }
    this.#ofPods = this.#players[[...rules.keys()].indexOf("v1/Pod")];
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

  #player(of: Collection<KubeObject>, rules: readonly Rule[]): Player {
    const player = new Player({
      of,
      rules,
      informer: this.#informers.for(of),
      concerns: (object) => this.#concerns(of, object),
      around: { nodeIp: (node) => this.#nodeIp(node), podIp: (pod) => this.#podIp(pod) },
      api: this.#api,
      recorder: this.#recorder,
      random: this.#options.random ?? Math.random,
      clock: this.#clock,
      log: this.#log,
    });
    player.start();
    return player;
  }

  #concerns(of: Collection<KubeObject>, object: KubeObject): boolean {
    if (of.resource === nodes.resource && of.group === "") return this.#isFake(object as core.Node);
    if (of.resource !== pods.resource || of.group !== "") return true;
    const { nodeName } = (object as core.Pod).spec;
    return !!nodeName && this.#isFake(this.#nodes.lister.get(nodeName));
  }

  #nodeIp(node: string): string | undefined {
    return this.#nodes.lister.get(node)?.status?.addresses?.find((a) => a.type === "InternalIP")?.address;
  }

  #podIp({ node, hostNetwork }: Parameters<Surroundings["podIp"]>[0]): string | undefined {
    return hostNetwork ? this.#nodeIp(node) : this.#addresses.take();
  }
}
