// The cluster as the scheduler sees it: nodes in columns, the pods on them, and
// the pods it assumes there before the apiserver says so.

import { FLAG_PRESENT, FLAG_UNSCHEDULABLE } from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { amount } from "../api/rules/resources.ts";
import { Columns } from "./columns.ts";
import type { NodeInfo } from "./node-info.ts";
import { PodCounts } from "./pod-counts.ts";
import { type PodInfo, podInfo, podKey } from "./pod-info.ts";

interface Placed {
  info: PodInfo;
  at: NodeInfo;
  /** The apiserver has not said yet that it is there. */
  isAssumed: boolean;
}

/** What of a node decides where it stands among others. */
const marks = ({ metadata, spec, status }: coreV1.Node) => JSON.stringify([metadata.labels, spec?.taints, status?.declaredFeatures]);

export class Cache {
  readonly columns: Columns;
  readonly counts = new PodCounts(() => this.#nodes.values());
  readonly #nodes = new Map<string, NodeInfo>();
  readonly #byRow: (NodeInfo | undefined)[] = [];
  readonly #pods = new Map<string, Placed>();
  /** When assumed pods that are bound are given up, the next one first. */
  readonly #expiries = new Map<string, number>();
  /** Image name → row → bytes. */
  readonly #images = new Map<string, Map<number, number>>();
  #present = 0;
  /** Grows when a node comes, goes or changes its labels, taints or declared features, so that what is derived can be kept. */
  generation = 0;

  constructor(columns = new Columns()) {
    this.columns = columns;
  }

  /** Nodes that there are objects of. */
  get size(): number {
    return this.#present;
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
  /** Rows that hold the image, with its bytes there. */
  image(name: string): ReadonlyMap<number, number> | undefined {
    return this.#images.get(name);
  }

  setNode(node: coreV1.Node): NodeInfo {
    const info = this.#nodeInfo(node.metadata.name!);
    if (!info.node) this.#present++;
    this.#setImages(info, node);
    if (!info.node || marks(info.node) !== marks(node)) this.generation++;
    info.node = node;
    const slots = new Map<number, number>();
    const others = new Map<string, number>();
    for (const [name, quantity] of Object.entries(node.status?.allocatable ?? {})) {
      const slot = this.columns.slot(name);
      if (slot === undefined) others.set(name, amount(name, quantity));
      else slots.set(slot, amount(name, quantity));
    }
    info.others = others;
    const flags = FLAG_PRESENT | (node.spec?.unschedulable ? FLAG_UNSCHEDULABLE : 0);
    this.columns.setNode(info.row, slots, flags, node.spec?.taints ?? []);
    return info;
  }

  removeNode(name: string): void {
    const info = this.#nodes.get(name);
    if (!info?.node) return;
    this.#present--;
    this.#setImages(info, undefined);
    info.node = undefined;
    this.generation++;
    this.columns.setNode(info.row, new Map(), 0, []);
    this.#drop(info);
  }

  /** A pod that the apiserver says is on a node. */
  setPod(pod: coreV1.Pod): void {
    const key = podKey(pod);
    const known = this.#pods.get(key);
    if (known && known.info.pod === pod && !known.isAssumed) return;
    if (known) this.#unplace(known);
    if (isTerminal(pod) || !pod.spec.nodeName) return;
    this.#place(podInfo(pod, this.columns), pod.spec.nodeName, false, true);
  }

  removePod(key: string): void {
    const known = this.#pods.get(key);
    if (known) this.#unplace(known);
  }

  /** Counts a pod on a node before it is bound there. `counted`: the kernel has added what it requests. */
  assume(info: PodInfo, node: string, counted = false): void {
    if (this.#pods.has(info.key)) throw new Error(`pod ${info.key} is in the cache already`);
    this.#place(info, node, true, !counted);
  }

  isAssumed(key: string): boolean {
    return this.#pods.get(key)?.isAssumed === true;
  }

  /** The binding is done; without news of the pod until `expires`, which is after that of pods before it, it counts no more. */
  finishBinding(key: string, expires: number): void {
    if (!this.isAssumed(key)) return;
    this.#expiries.delete(key);
    this.#expiries.set(key, expires);
  }

  /** The pod was not bound after all. */
  forget(key: string): void {
    const known = this.#pods.get(key);
    if (known?.isAssumed) this.#unplace(known);
  }

  /** Gives up assumed pods whose time is over; returns their keys. */
  expire(now: number): string[] {
    const gone: string[] = [];
    for (const [key, expires] of this.#expiries) {
      if (expires > now) break;
      this.#unplace(this.#pods.get(key)!);
      gone.push(key);
    }
    return gone;
  }

  /** The earliest time that expire() has something to do. */
  get nextExpiry(): number | undefined {
    for (const expires of this.#expiries.values()) return expires;
    return undefined;
  }

  /**
   * Counts a pod on a node as if it were there, or with -1 as if it were not. Whoever asks takes it back
   * before anything else happens. `promised`: it may come there, which is nothing for others to rely on.
   */
  suppose(info: PodInfo, at: NodeInfo, sign: 1 | -1, promised = false): void {
    if (sign === 1) at.pods.set(info.key, info);
    else at.pods.delete(info.key);
    this.columns.use(at.row, info.usage, sign);
    this.counts.add(info, at, sign, promised);
  }

  #nodeInfo(name: string): NodeInfo {
    let info = this.#nodes.get(name);
    if (!info) {
      info = { name, row: this.columns.addRow(), node: undefined, pods: new Map(), others: new Map() };
      this.#nodes.set(name, info);
      this.#byRow[info.row] = info;
      this.generation++;
    }
    return info;
  }

  #place(info: PodInfo, node: string, isAssumed: boolean, count: boolean): void {
    const at = this.#nodeInfo(node);
    at.pods.set(info.key, info);
    this.#pods.set(info.key, { info, at, isAssumed });
    if (count) this.columns.use(at.row, info.usage, 1);
    this.counts.add(info, at, 1);
  }

  #unplace({ info, at }: Placed): void {
    this.#pods.delete(info.key);
    this.#expiries.delete(info.key);
    at.pods.delete(info.key);
    this.columns.use(at.row, info.usage, -1);
    this.counts.add(info, at, -1);
    this.#drop(at);
  }

  /** A node without object and pods needs no row. */
  #drop(info: NodeInfo): void {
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
