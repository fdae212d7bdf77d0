// The graph of owners and dependents, and the work that each change to it causes
// (k8s.io/kubernetes/pkg/controller/garbagecollector, graph_builder.go).
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject, parseApiVersion } from "../../api/object.ts";
import type { Collection } from "../../client/resources.ts";
import { ShardedMap } from "../../platform/sharded-map.ts";
import { FOREGROUND_FINALIZER, ORPHAN_FINALIZER } from "./decision.ts";
import {
  AbsentOwnerCache,
  type Identity,
  identityOf,
  isSameIdentity,
  nextIdentity,
  ownerIdentity,
  refersTo,
} from "./identity.ts";

export interface GraphNode {
  identity: Identity;
  owners: readonly metaV1.OwnerReference[];
  readonly dependents: Set<GraphNode>;
  beingDeleted: boolean;
  /** Whether the object's deletion waits for its blocking dependents. */
  deletingDependents: boolean;
  /** Whether the object's deletion waits until its dependents are orphaned. */
  orphaning: boolean;
  /** The node is known only from an owner reference, so its identity may be wrong. */
  virtual: boolean;
}

export interface Effects {
  /** Nodes that may need to be deleted. */
  attemptToDelete: Set<GraphNode>;
  /** Nodes whose dependents must be orphaned. */
  attemptToOrphan: Set<GraphNode>;
  /** References to an owner that is in another namespace. */
  invalidNamespace: { dependent: GraphNode; ref: metaV1.OwnerReference }[];
}

export const noEffects = (): Effects => ({
  attemptToDelete: new Set(),
  attemptToOrphan: new Set(),
  invalidNamespace: [],
});

export class Graph {
  readonly absentOwners = new AbsentOwnerCache();
  /** UIDs are random, so the shards must be many for most of them to stay unchanged. */
  readonly #nodes = new ShardedMap<GraphNode>((uid) => uid.substring(0, 3));

  get(uid: string): GraphNode | undefined {
    return this.#nodes.get(uid);
  }

  /** Handles an add or update event. */
  upsert(collection: Collection, object: KubeObject, effects: Effects): void {
    const identity = identityOf(collection, object);
    this.absentOwners.delete(identity);
    let node = this.#nodes.get(identity.uid);
    if (!node) node = this.#insertNode(identity);
    else if (node.virtual) this.#markObserved(node, identity, effects);
    node.identity = identity;
    this.#updateOwners(node, object.metadata.ownerReferences ?? [], effects);
    this.#updateDeletion(node, object.metadata, effects);
  }

  /**
   * The flags follow the finalizers in both directions, because another delete request brings back
   * a finalizer that the collector has removed.
   */
  #updateDeletion(node: GraphNode, metadata: metaV1.ObjectMeta, effects: Effects): void {
    const { orphaning: wasOrphaning, deletingDependents: wasDeletingDependents } = node;
    node.beingDeleted = Boolean(metadata.deletionTimestamp);
    const finalizers = node.beingDeleted ? (metadata.finalizers ?? []) : [];
    node.orphaning = finalizers.includes(ORPHAN_FINALIZER);
    node.deletingDependents = !node.orphaning && finalizers.includes(FOREGROUND_FINALIZER);
    if (node.orphaning && !wasOrphaning) effects.attemptToOrphan.add(node);
    if (node.deletingDependents && !wasDeletingDependents) {
      for (const d of node.dependents) effects.attemptToDelete.add(d);
      effects.attemptToDelete.add(node);
    }
  }

  /**
   * Marks a virtual node as observed. Dependents that refer to its UID under another identity may
   * be dangling.
   */
  #markObserved(node: GraphNode, identity: Identity, effects: Effects): void {
    node.virtual = false;
    for (const d of partitionDependents(node.dependents, identity).others) {
      effects.attemptToDelete.add(d);
      if (identity.namespace && d.identity.namespace !== identity.namespace)
        for (const ref of d.owners)
          if (ref.uid === identity.uid) effects.invalidNamespace.push({ dependent: d, ref });
    }
  }

  #updateOwners(node: GraphNode, owners: readonly metaV1.OwnerReference[], effects: Effects): void {
    const before = node.owners;
    if (before === owners || (before.length === 0 && owners.length === 0)) return;
    node.owners = owners;
    for (const o of owners)
      if (!before.some((b) => b.uid === o.uid)) this.#addDependentToOwner(node, o, effects);
    for (const b of before) {
      const current = owners.find((o) => o.uid === b.uid);
      if (!current) this.#nodes.get(b.uid)?.dependents.delete(node);
      // This dependent no longer blocks its owner's deletion, and may have been the last one that
      // did.
      if (b.blockOwnerDeletion && !current?.blockOwnerDeletion)
        this.#enqueueWaitingOwner(b.uid, effects);
      // The reference has a new kind or name, so it may be dangling now.
      if (
        current &&
        !isSameIdentity(ownerIdentity(b, undefined), ownerIdentity(current, undefined))
      )
        effects.attemptToDelete.add(node);
    }
  }

  #addDependentToOwner(node: GraphNode, ref: metaV1.OwnerReference, effects: Effects): void {
    let owner = this.#nodes.get(ref.uid);
    if (!owner) {
      // The owner has not been observed. The attempt to delete it will check whether it exists.
      owner = this.#insertNode(ownerIdentity(ref, node.identity.namespace));
      owner.virtual = true;
      effects.attemptToDelete.add(owner);
    } else if (
      !refersTo(ref, node.identity.namespace, owner.identity) ||
      (owner.virtual && !owner.identity.namespace)
    ) {
      // The graph has this UID under another identity, so this reference has not been verified.
      effects.attemptToDelete.add(node);
      const { namespace } = owner.identity;
      if (!owner.virtual && namespace && namespace !== node.identity.namespace)
        effects.invalidNamespace.push({ dependent: node, ref });
    }
    owner.dependents.add(node);
    if (owner.deletingDependents) effects.attemptToDelete.add(node);
  }

  /** Handles a delete event. */
  remove(collection: Collection, object: KubeObject, effects: Effects): void {
    const node = this.#nodes.get(object.metadata.uid ?? "");
    if (node) this.#removeNode(node, identityOf(collection, object), effects);
  }

  /**
   * Handles the end of a watch that continues in another version. No event reports an object that
   * is deleted before the new list.
   */
  markUnobserved(collection: Collection): void {
    for (const node of this.#nodesOf(collection)) {
      node.virtual = true;
      node.beingDeleted = false;
    }
  }

  /** Handles a first list: checks the objects that it lacks, in the version that is served. */
  checkUnobserved(collection: Collection, effects: Effects): void {
    for (const node of this.#nodesOf(collection)) {
      if (!node.virtual) continue;
      node.identity = { ...node.identity, apiVersion: apiVersion(collection) };
      effects.attemptToDelete.add(node);
    }
  }

  *#nodesOf({ group, kind }: Collection): Iterable<GraphNode> {
    for (const node of this.#nodes.values())
      if (node.identity.kind === kind && parseApiVersion(node.identity.apiVersion).group === group)
        yield node;
  }

  /**
   * Records that no object has this identity. References to the same UID under another identity may
   * still be valid.
   */
  markAbsent(identity: Identity, effects: Effects): void {
    const node = this.#nodes.get(identity.uid);
    if (!node) return;
    const { matching, others } = partitionDependents(node.dependents, identity);
    if (node.virtual ? others.length === 0 : isSameIdentity(node.identity, identity)) {
      this.#removeNode(node, identity, effects);
      return;
    }
    this.absentOwners.add(identity);
    for (const d of matching) effects.attemptToDelete.add(d);
    if (!node.virtual || !isSameIdentity(node.identity, identity)) return;
    const next = nextIdentity(this.#alternateOwnerIdentities(others, identity), identity);
    if (!next) {
      this.#removeNode(node, identity, effects);
      return;
    }
    node.identity = next;
    effects.attemptToDelete.add(node);
  }

  /**
   * The other identities under which dependents refer to the UID, except those known to be absent.
   */
  #alternateOwnerIdentities(dependents: readonly GraphNode[], missing: Identity): Identity[] {
    const names = dependents.flatMap((d) =>
      d.owners
        .filter((o) => o.uid === missing.uid)
        .map((o) => ownerIdentity(o, d.identity.namespace)),
    );
    return names
      .map((i) =>
        !missing.namespace && i.kind === missing.kind && i.apiVersion === missing.apiVersion
          ? { ...i, namespace: undefined }
          : i,
      )
      .filter((i) => !this.absentOwners.has(i));
  }

  #removeNode(node: GraphNode, identity: Identity, effects: Effects): void {
    this.#nodes.delete(identity.uid);
    if (node.dependents.size > 0) this.absentOwners.add(identity);
    for (const d of node.dependents) effects.attemptToDelete.add(d);
    for (const o of node.owners) {
      this.#nodes.get(o.uid)?.dependents.delete(node);
      this.#enqueueWaitingOwner(o.uid, effects);
    }
  }

  #insertNode(identity: Identity): GraphNode {
    const node: GraphNode = {
      identity,
      owners: [],
      dependents: new Set(),
      beingDeleted: false,
      deletingDependents: false,
      orphaning: false,
      virtual: false,
    };
    this.#nodes.set(identity.uid, node);
    return node;
  }

  #enqueueWaitingOwner(uid: string, effects: Effects): void {
    const owner = this.#nodes.get(uid);
    if (owner?.deletingDependents) effects.attemptToDelete.add(owner);
  }
}

/**
 * Splits dependents by whether their reference to the owner's UID matches its identity. A dependent
 * can be in both lists.
 */
function partitionDependents(
  dependents: Iterable<GraphNode>,
  owner: Identity,
): { matching: GraphNode[]; others: GraphNode[] } {
  const found = { matching: [] as GraphNode[], others: [] as GraphNode[] };
  for (const d of dependents) {
    const refs = d.owners
      .filter((o) => o.uid === owner.uid)
      .map((o) => refersTo(o, d.identity.namespace, owner));
    if (refs.includes(true)) found.matching.push(d);
    if (refs.includes(false)) found.others.push(d);
  }
  return found;
}

/** Dependents that the deletion of this owner has to wait for. */
export function blockingDependents(node: GraphNode): GraphNode[] {
  return [...node.dependents].filter((d) =>
    d.owners.some((o) => o.uid === node.identity.uid && o.blockOwnerDeletion),
  );
}
