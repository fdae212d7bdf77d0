// What was read of a namespace, or of all namespaces, and its indexes.
import type * as core from "../../gen/core/v1.ts";
import type * as discovery from "../../gen/discovery/v1.ts";
import type { OwnerReference } from "../../gen/meta/v1.ts";
import type { KubeObject } from "../../object.ts";
import type { BlockedPort } from "../connection.ts";
import { serviceKeyOf } from "../endpoint-slices.ts";
import { newestFirst } from "../events.ts";
import type { PodSockets } from "../listening-sockets.ts";
import { isActive } from "../pods.ts";
import { type IsListed, type Link, referenceGraph, type Selection } from "../references/graph.ts";
import { idOf, idOfRef, type ObjectRef } from "../references/objects.ts";

export interface Snapshot {
  /** "" for all. */
  readonly namespace: string;
  /**
   * By group and kind, such as "apps/Deployment", each with its `apiVersion` and `kind`. A kind that
   * could not be listed has no entry. Of a Deployment's ReplicaSets, the metadata is enough.
   */
  readonly objects: ReadonlyMap<string, readonly KubeObject[]>;
  /** As far as their nodes have told. */
  readonly sockets?: PodSockets;
  /** The ports of Services that network policies close. */
  readonly blockedPorts?: readonly Partial<BlockedPort>[] | undefined;
  /** Pods that failed Jobs have deleted, as the history has them. */
  readonly deletedPods?: readonly core.Pod[];
  /** Milliseconds since the epoch. It only says whether the kubelet still counts a restart. */
  readonly now: number;
}

export const INGRESS = "networking.k8s.io/Ingress";
export const GATEWAY = "gateway.networking.k8s.io/Gateway";
export const ENDPOINT_SLICE = "discovery.k8s.io/EndpointSlice";
export const REPLICA_SET = "apps/ReplicaSet";
export const CLAIM = "/PersistentVolumeClaim";

/** The kinds that lead requests to Services. */
export const routeKinds: readonly string[] = [
  INGRESS,
  ...["HTTP", "GRPC", "TLS", "TCP", "UDP"].map((name) => `gateway.networking.k8s.io/${name}Route`),
];

export const workloadKinds: readonly string[] = [
  "apps/Deployment",
  "apps/StatefulSet",
  "apps/DaemonSet",
  "batch/CronJob",
  "batch/Job",
];

export const objectsOf = <T = KubeObject>(
  { objects }: Pick<Snapshot, "objects">,
  ...kinds: readonly string[]
): T[] => kinds.flatMap((kind) => objects.get(kind) ?? []) as T[];

export const keyOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;

/** A static pod's mirror names its node, which does not stand for it. */
export const controllerOf = ({ metadata }: KubeObject): OwnerReference | undefined =>
  metadata.ownerReferences?.find(({ controller, kind }) => controller && kind !== "Node");

interface GraphIndex {
  readonly from: ReadonlyMap<KubeObject, Link[]>;
  readonly to: ReadonlyMap<KubeObject | undefined, Link[]>;
  readonly selections: ReadonlyMap<KubeObject, Selection>;
}

export class Observations {
  readonly snapshot: Snapshot;
  /** The newest is first. */
  readonly events: readonly core.Event[];
  readonly #byId: ReadonlyMap<string, KubeObject>;
  readonly #owned: ReadonlyMap<string | undefined, KubeObject[]>;
  readonly #events: ReadonlyMap<string | undefined, core.Event[]>;
  readonly #slices: ReadonlyMap<string | undefined, discovery.EndpointSlice[]>;
  #graph: GraphIndex | undefined;

  constructor(snapshot: Snapshot) {
    this.snapshot = snapshot;
    const all = [...snapshot.objects].flatMap(([kind, some]) => (kind === "/Event" ? [] : some));
    this.#byId = new Map(all.map((object) => [idOf(object), object]));
    this.#owned = Map.groupBy(all, (object) => controllerOf(object)?.uid);
    this.events = newestFirst(objectsOf(snapshot, "/Event"));
    this.#events = Map.groupBy(this.events, ({ involvedObject }) => involvedObject.uid);
    const slices = objectsOf<discovery.EndpointSlice>(snapshot, ENDPOINT_SLICE);
    this.#slices = Map.groupBy(slices, serviceKeyOf);
  }

  readonly isListed: IsListed = ({ group, kind, namespace }) =>
    this.snapshot.objects.has(`${group}/${kind}`) &&
    (!namespace || !this.snapshot.namespace || namespace === this.snapshot.namespace);

  find<T = KubeObject>(ref: ObjectRef): T | undefined {
    return this.#byId.get(idOfRef(ref)) as T | undefined;
  }

  ownedBy({ metadata }: KubeObject): readonly KubeObject[] {
    return this.#owned.get(metadata.uid ?? "") ?? [];
  }

  /** The newest is first. */
  eventsOf({ metadata }: KubeObject): readonly core.Event[] {
    return this.#events.get(metadata.uid) ?? [];
  }

  warningsOf(object: KubeObject): core.Event[] {
    return this.eventsOf(object).filter(({ type }) => type === "Warning");
  }

  slicesOf(service: KubeObject): readonly discovery.EndpointSlice[] {
    return this.#slices.get(keyOf(service)) ?? [];
  }

  /** Empty for a pod that is like another of its controller. */
  linksFrom(source: KubeObject): readonly Link[] {
    return this.#graphIndex().from.get(source) ?? [];
  }

  linksTo(target: KubeObject): readonly Link[] {
    return this.#graphIndex().to.get(target) ?? [];
  }

  selectionOf(service: core.Service): Selection | undefined {
    return this.#graphIndex().selections.get(service);
  }

  #graphIndex(): GraphIndex {
    if (this.#graph) return this.#graph;
    // One pod stands for those of its controller that have the same labels.
    const samples = new Map<string, KubeObject>();
    for (const pod of objectsOf<core.Pod>(this.snapshot, "/Pod").filter(isActive)) {
      const { uid, labels } = pod.metadata;
      samples.set(JSON.stringify([controllerOf(pod)?.uid ?? uid, labels]), pod);
    }
    const others = [...this.#byId.values()].filter(
      ({ kind }) => kind !== "Pod" && kind !== "ReplicaSet",
    );
    const { links, selections } = referenceGraph([...others, ...samples.values()], this.isListed);
    this.#graph = {
      from: Map.groupBy(links, ({ source }) => source),
      to: Map.groupBy(links, ({ object }) => object),
      selections: new Map(selections.map((each) => [each.source, each])),
    };
    return this.#graph;
  }
}
