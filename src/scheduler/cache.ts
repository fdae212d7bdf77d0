// The scheduler cache: nodes in columns, their pods, and the assumed pods whose binding the API
// server has yet to confirm.

import { FLAG_PRESENT, FLAG_UNSCHEDULABLE } from "../../wasm/scheduler/layout.ts";
import { deepEqual } from "../api/equal.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { resourceAmount } from "../api/rules/resources.ts";
import { ShardedMap, shardByNamespace } from "../platform/sharded-map.ts";
import { Columns } from "./columns.ts";
import type { FreedRoom } from "./freed-room.ts";
import type { NodeInfo } from "./node-info.ts";
import { PodCounts } from "./pod-counts.ts";
import { nextFootprint, type PodFootprint, podKey } from "./pod-info.ts";

export interface PlacedPod {
  info: PodFootprint;
  nodeInfo: NodeInfo;
}

interface PodState extends PlacedPod {
  /** The informer has not confirmed the binding yet. */
  isAssumed: boolean;
}

/** The fields of a node on which cached filter results depend. */
const nodeFingerprint = ({ metadata, spec, status }: coreV1.Node) =>
  JSON.stringify([metadata.labels, spec?.taints, status?.declaredFeatures]);

export class Cache {
  readonly columns: Columns;
  readonly counts = new PodCounts(() => this.#nodes.values());
  readonly #nodes = new Map<string, NodeInfo>();
  readonly #byRow: (NodeInfo | undefined)[] = [];
  readonly #pods = new ShardedMap<PodState>(shardByNamespace);
  /** The deadlines of assumed pods whose binding has finished, earliest first. */
  readonly #expiries = new Map<string, number>();
  /** Image name → row → bytes. */
  readonly #images = new Map<string, Map<number, number>>();
  #nodeCount = 0;
  /**
   * Increases when a node is added or removed, or changes its labels, taints or declared features.
   * Invalidates derived data.
   */
  generation = 0;
  /** Like `generation`, but stays when a node changes only its taints or features. */
  labelGeneration = 0;

  constructor(columns = new Columns()) {
    this.columns = columns;
  }

  /** The number of Node objects. */
  get size(): number {
    return this.#nodeCount;
  }
  node(name: string): NodeInfo | undefined {
    return this.#nodes.get(name);
  }
  atRow(row: number): NodeInfo | undefined {
    return this.#byRow[row];
  }
  nodes(): Iterable<NodeInfo> {
    return this.#nodes.values();
  }
  /** Maps the row of each node that has the image to the image's size in bytes. */
  image(name: string): ReadonlyMap<number, number> | undefined {
    return this.#images.get(name);
  }

  setNode(node: coreV1.Node): NodeInfo {
    const info = this.#nodeInfo(node.metadata.name!);
    if (!info.node) this.#nodeCount++;
    this.#setImages(info, node);
    if (!info.node || nodeFingerprint(info.node) !== nodeFingerprint(node)) this.generation++;
    if (!info.node || !deepEqual(info.node.metadata.labels, node.metadata.labels))
      this.labelGeneration++;
    info.node = node;
    const slots = new Map<number, number>();
    const slotless = new Map<string, number>();
    for (const [name, quantity] of Object.entries(node.status?.allocatable ?? {})) {
      const slot = this.columns.slot(name);
      if (slot === undefined) slotless.set(name, resourceAmount(name, quantity));
      else slots.set(slot, resourceAmount(name, quantity));
    }
    info.slotlessAllocatable = slotless;
    const flags = FLAG_PRESENT | (node.spec?.unschedulable ? FLAG_UNSCHEDULABLE : 0);
    this.columns.setNode(info.row, slots, flags, node.spec?.taints ?? []);
    return info;
  }

  removeNode(name: string): void {
    const info = this.#nodes.get(name);
    if (!info?.node) return;
    this.#nodeCount--;
    this.#setImages(info, undefined);
    info.node = undefined;
    this.generation++;
    this.labelGeneration++;
    this.columns.setNode(info.row, new Map(), 0, []);
    this.#removeIfEmpty(info);
  }

  /** Adds or updates a pod that the informer shows as bound. */
  setPod(pod: coreV1.Pod): void {
    const key = podKey(pod);
    const podState = this.#pods.get(key);
    if (podState && podState.info.pod === pod && !podState.isAssumed) return;
    if (podState) this.#removePod(podState);
    if (isTerminal(pod) || !pod.spec.nodeName) return;
    this.#addPod(nextFootprint(podState?.info, pod, this.columns), pod.spec.nodeName, false, true);
  }

  /** What the removal of a pod would free. */
  roomOf(key: string): FreedRoom | undefined {
    const state = this.#pods.get(key);
    if (!state) return undefined;
    const { row } = state.nodeInfo;
    const freeNow = (slot: number): number =>
      this.columns.allocatable(row, slot) - this.columns.used(row, slot);
    return {
      before: new Map(state.info.usage.slots.map(([slot]) => [slot, freeNow(slot)])),
      freeNow,
    };
  }

  removePod(key: string): void {
    const podState = this.#pods.get(key);
    if (podState) this.#removePod(podState);
  }

  /**
   * Adds a pod to a node ahead of its binding. `counted` means that the WebAssembly kernel has
   * already added its requests.
   */
  assumePod(info: PodFootprint, node: string, counted = false): void {
    if (this.#pods.get(info.key)) throw new Error(`pod ${info.key} is in the cache already`);
    this.#addPod(info, node, true, !counted);
  }

  /** Where a bound or assumed pod is. */
  placement(key: string): PlacedPod | undefined {
    return this.#pods.get(key);
  }

  isAssumed(key: string): boolean {
    return this.#pods.get(key)?.isAssumed === true;
  }

  /** Returns an assumed pod as it was when it was placed, with its node. */
  assumedPod(key: string): { pod: coreV1.Pod; node: string } | undefined {
    const state = this.#pods.get(key);
    return state?.isAssumed ? { pod: state.info.pod, node: state.nodeInfo.name } : undefined;
  }

  /** Starts the assumed pod's TTL. `expires` must not be earlier than in previous calls. */
  finishBinding(key: string, expires: number): void {
    if (!this.isAssumed(key)) return;
    this.#expiries.delete(key);
    this.#expiries.set(key, expires);
  }

  /** Removes an assumed pod whose binding failed. */
  forgetPod(key: string): void {
    const podState = this.#pods.get(key);
    if (podState?.isAssumed) this.#removePod(podState);
  }

  /** Removes expired assumed pods, and returns their keys. */
  cleanupAssumedPods(now: number): string[] {
    const expired: string[] = [];
    for (const [key, expires] of this.#expiries) {
      if (expires > now) break;
      this.#removePod(this.#pods.get(key)!);
      expired.push(key);
    }
    return expired;
  }

  /** When the next assumed pod expires. */
  get nextExpiry(): number | undefined {
    for (const expires of this.#expiries.values()) return expires;
    return undefined;
  }

  /**
   * Temporarily adds a pod to a node (1) or removes it (-1). The caller must undo this before it
   * yields. A `nominated` pod does not satisfy other pods' required affinity.
   */
  simulatePod(info: PodFootprint, nodeInfo: NodeInfo, sign: 1 | -1, nominated = false): void {
    if (sign === 1) nodeInfo.pods.set(info.key, info);
    else nodeInfo.pods.delete(info.key);
    this.columns.addUsage(nodeInfo.row, info.usage, sign);
    this.counts.add(info, nodeInfo, sign, nominated);
  }

  #nodeInfo(name: string): NodeInfo {
    let info = this.#nodes.get(name);
    if (!info) {
      info = {
        name,
        row: this.columns.addRow(),
        node: undefined,
        pods: new Map(),
        slotlessAllocatable: new Map(),
      };
      this.#nodes.set(name, info);
      this.#byRow[info.row] = info;
      this.generation++;
      this.labelGeneration++;
    }
    return info;
  }

  #addPod(info: PodFootprint, node: string, isAssumed: boolean, count: boolean): void {
    const nodeInfo = this.#nodeInfo(node);
    nodeInfo.pods.set(info.key, info);
    this.#pods.set(info.key, { info, nodeInfo, isAssumed });
    if (count) this.columns.addUsage(nodeInfo.row, info.usage, 1);
    this.counts.add(info, nodeInfo, 1);
  }

  #removePod({ info, nodeInfo }: PodState): void {
    this.#pods.delete(info.key);
    this.#expiries.delete(info.key);
    nodeInfo.pods.delete(info.key);
    this.columns.addUsage(nodeInfo.row, info.usage, -1);
    this.counts.add(info, nodeInfo, -1);
    this.#removeIfEmpty(nodeInfo);
  }

  /** Frees the row of a deleted node once it has no pods. */
  #removeIfEmpty(info: NodeInfo): void {
    if (info.node || info.pods.size > 0) return;
    this.#nodes.delete(info.name);
    this.#byRow[info.row] = undefined;
    this.columns.removeRow(info.row);
  }

  #setImages(info: NodeInfo, node: coreV1.Node | undefined): void {
    if (info.node?.status?.images === node?.status?.images) return;
    for (const image of info.node?.status?.images ?? []) {
      for (const name of image.names ?? []) {
        const rows = this.#images.get(name);
        rows?.delete(info.row);
        if (rows?.size === 0) this.#images.delete(name);
      }
    }
    for (const image of node?.status?.images ?? []) {
      for (const name of image.names ?? []) {
        const rows = this.#images.get(name) ?? new Map<number, number>();
        rows.set(info.row, image.sizeBytes ?? 0);
        this.#images.set(name, rows);
      }
    }
  }
}
