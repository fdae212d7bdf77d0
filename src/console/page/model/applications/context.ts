// A snapshot with its graph of references, and the diagram that is made of them.
import type * as core from "../../../../api/gen/core/v1.ts";
import type * as discovery from "../../../../api/gen/discovery/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import type { BlockedPort } from "../../../../api/rules/connection.ts";
import { serviceKeyOf } from "../../../../api/rules/endpoint-slices.ts";
import { isActive } from "../../../../api/rules/pods.ts";
import {
  type Fault,
  type IsListed,
  type Link,
  referenceGraph,
  type Selection,
} from "../../../../api/rules/references/graph.ts";
import { idOf, idOfRef, type ObjectRef } from "../../../../api/rules/references/objects.ts";
import { type Arrow, type Box, Diagram, mark, type Problem } from "./diagram.ts";
import { samplePods, type Workload, workloadsOf } from "./owners.ts";
import { ENDPOINT_SLICE, objectsOf, type Snapshot } from "./snapshot.ts";

export const keyOf = ({ metadata }: KubeObject): string => `${metadata.namespace}/${metadata.name}`;

export class Context {
  readonly diagram = new Diagram();
  readonly snapshot: Snapshot;
  readonly workloads: readonly Workload[];
  readonly #byId: ReadonlyMap<string, KubeObject>;
  readonly #workloads = new Map<KubeObject | undefined, Workload>();
  readonly #linksFrom: ReadonlyMap<KubeObject, Link[]>;
  readonly #linksTo: ReadonlyMap<KubeObject | undefined, Link[]>;
  readonly #selections: ReadonlyMap<KubeObject, Selection>;
  readonly #events: ReadonlyMap<string | undefined, core.Event[]>;
  readonly #slices: ReadonlyMap<string | undefined, discovery.EndpointSlice[]>;
  readonly #blockedPorts: ReadonlyMap<string, Partial<BlockedPort>[]>;

  constructor(snapshot: Snapshot) {
    this.snapshot = snapshot;
    this.workloads = workloadsOf(snapshot);
    const all = [...snapshot.objects.values()].flat();
    const inGraph = new Set(all.filter(({ kind }) => kind !== "Pod" && kind !== "Job"));
    for (const workload of this.workloads) {
      const own = workload.object ? [workload.object] : [];
      for (const object of [...own, ...workload.pods]) this.#workloads.set(object, workload);
      for (const object of [...own, ...samplePods(workload.pods.filter(isActive))])
        inGraph.add(object);
    }
    const { links, selections } = referenceGraph([...inGraph], this.isListed);
    this.#byId = new Map(all.map((object) => [idOf(object), object]));
    this.#linksFrom = Map.groupBy(links, ({ source }) => source);
    this.#linksTo = Map.groupBy(links, ({ object }) => object);
    this.#selections = new Map(selections.map((each) => [each.source, each]));
    this.#events = Map.groupBy(snapshot.events, ({ involvedObject }) => involvedObject.uid);
    this.#slices = Map.groupBy(
      objectsOf<discovery.EndpointSlice>(snapshot, ENDPOINT_SLICE),
      serviceKeyOf,
    );
    this.#blockedPorts = Map.groupBy(
      snapshot.blockedPorts ?? [],
      ({ namespace, service }) => `${namespace}/${service}`,
    );
  }

  readonly isListed: IsListed = ({ group, kind, namespace }) =>
    this.snapshot.objects.has(`${group}/${kind}`) &&
    (!namespace || !this.snapshot.namespace || namespace === this.snapshot.namespace);

  find(ref: ObjectRef): KubeObject | undefined {
    return this.#byId.get(idOfRef(ref));
  }

  /** @param object a pod, or a workload's own object */
  workloadOf(object: KubeObject | undefined): Workload | undefined {
    return this.#workloads.get(object);
  }

  linksFrom(source: KubeObject): Link[] {
    return (this.#linksFrom.get(source) ?? []).filter(({ target }) => target.kind !== "Namespace");
  }

  linksTo(target: KubeObject): readonly Link[] {
    return this.#linksTo.get(target) ?? [];
  }

  selectionOf(service: core.Service): Selection | undefined {
    return this.#selections.get(service);
  }

  /** The newest is first. */
  eventsOf({ metadata }: KubeObject): readonly core.Event[] {
    return this.#events.get(metadata.uid) ?? [];
  }

  slicesOf(service: KubeObject): readonly discovery.EndpointSlice[] {
    return this.#slices.get(keyOf(service)) ?? [];
  }

  blockedPortsOf(service: core.Service): readonly Partial<BlockedPort>[] {
    return this.#blockedPorts.get(keyOf(service)) ?? [];
  }

  /** The box at the end of a reference, whether or not its object exists. */
  targetBox({ target, need }: Pick<Link, "target" | "need">): Box {
    if (this.find(target)) return this.diagram.box(target);
    if (!this.isListed(target)) return this.diagram.box(target, { absence: "unknown" });
    // Another workload may require the same object.
    return need === "nothing"
      ? this.diagram.box(target, { absence: "optional", id: `${idOfRef(target)}/optional` })
      : this.diagram.box(target, { absence: "missing" });
  }
}

/** Marks a fault of a reference. All references that have the same fault share one cause. */
export function markFault(arrow: Arrow, { type, message }: Fault, tone: Problem["tone"]): void {
  const label =
    type === "port" ? "Wrong port" : `Missing ${type === "object" ? arrow.to.ref.kind : "key"}`;
  mark(arrow, { tone, label, message, cause: `${arrow.to.id} ${message}` });
}
