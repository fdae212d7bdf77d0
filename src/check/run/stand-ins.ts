// Stands in for whatever the input expects from elsewhere, and keeps a list of it.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { isNamespaceTerminating, StatusError } from "../../api/status.ts";
import { namespaces, nodes, pods } from "../../client/resources.ts";
import { isTerminating, operatorFinalizers } from "../judge/deletions.ts";
import { idOf, refOf, titleOf } from "../model/manifest.ts";
import type { ClusterState } from "../model/state.ts";
import { type Assumption, assumeVolumes } from "../plan/assumptions.ts";
import { isBuiltinGroup, Kinds } from "../plan/kinds.ts";
import { NodePlanner } from "../plan/nodes.ts";
import type { CheckCluster } from "./cluster.ts";
import type { NamedTarget, Recorder } from "./recorder.ts";

export class StandIns {
  readonly notes = new Set<string>();
  /** The IDs of the objects that it has created. */
  readonly created = new Set<string>();
  /** Why the cluster did not let it create an object, such as for a policy, by the object's ID. */
  readonly refused = new Map<string, string>();
  /** If the user describes nodes, no others are assumed. */
  mayChangeNodes = true;
  readonly #cluster: CheckCluster;
  readonly #recorder: Recorder;
  readonly #notesById = new Map<string, string>();
  /** Those whose namespace the input has yet to create. */
  readonly #waiting: Assumption[] = [];
  readonly #nodePlanner = new NodePlanner();

  constructor(cluster: CheckCluster, recorder: Recorder) {
    this.#cluster = cluster;
    this.#recorder = recorder;
  }

  #targetOf(object: KubeObject, kinds: Kinds): NamedTarget {
    const { group, version, resource } = kinds.of(object)!;
    const { namespace, name = "" } = object.metadata;
    return { group, version, resource, namespace, name };
  }

  /** Creates the objects that the cluster lacks, and returns them. */
  async create(assumptions: readonly Assumption[]): Promise<KubeObject[]> {
    const kinds = new Kinds(this.#cluster.kinds());
    const created: KubeObject[] = [];
    for (const { object, note } of assumptions.filter((each) => kinds.of(each.object))) {
      const target = this.#targetOf(object, kinds);
      if (
        target.namespace &&
        !(await this.#recorder.get({ ...namespaces, name: target.namespace }))
      ) {
        this.#waiting.push({ object, note });
        continue;
      }
      const exists = await this.#recorder.get(target);
      if (!exists && (await this.#create(object, target))) created.push(object);
      if (!this.created.has(idOf(object))) continue;
      // The upgrade may read more keys than the base.
      if (exists && ("data" in object || "stringData" in object))
        await this.#cluster.api.patch(target, "merge", object);
      if (!note) continue;
      this.notes.add(note);
      this.#notesById.set(idOf(object), note);
    }
    return created;
  }

  async createWaiting(): Promise<void> {
    await this.create(this.#waiting.splice(0));
  }

  /** Takes an object off the list, because a problem now speaks of it. */
  unlist(id: string): void {
    this.notes.delete(this.#notesById.get(id) ?? "");
  }

  async #create(object: KubeObject, { name, ...collection }: NamedTarget): Promise<boolean> {
    try {
      await this.#cluster.api.create(collection, object);
      this.created.add(idOf(object));
      return true;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      // If the name is invalid, the object that refers to it fails too, with a better message.
      const isInvalid = error.status.reason === "Invalid" && !/ is forbidden: /.test(error.message);
      if (isInvalid || isNamespaceTerminating(error)) return false;
      this.refused.set(idOf(object), error.message);
      this.notes.add(
        `what needs ${titleOf(refOf(object))}, because a policy or quota refused its stand-in`,
      );
      return false;
    }
  }

  /** Does what others would do for a cluster that is stuck. Returns whether there was anything. */
  async unblock(state: ClusterState): Promise<boolean> {
    const results = [
      await this.#removeFinalizers(state),
      await this.#passReadinessGates(state),
      (await this.create(assumeVolumes(state))).length > 0,
    ];
    return results.includes(true) || (this.mayChangeNodes && (await this.#changeNodes(state)));
  }

  async #changeNodes(state: ClusterState): Promise<boolean> {
    const { api } = this.#cluster;
    const changes = this.#nodePlanner.plan(state);
    for (const { node, isNew, note } of changes) {
      const subresource = node.status && "status";
      const written = isNew
        ? api.create(nodes, node)
        : api.patch({ ...nodes, name: node.metadata.name!, subresource }, "merge", node);
      // No node can have an invalid name or label, so the pod's error stands.
      await written.then(
        () => this.notes.add(note),
        (error: unknown) => {
          if (!(error instanceof StatusError)) throw error;
        },
      );
    }
    return changes.length > 0;
  }

  async #removeFinalizers({ objects, claims, pods: allPods }: ClusterState): Promise<boolean> {
    const served = this.#cluster.kinds();
    const kinds = new Kinds(served);
    const customGroups = served
      .filter(({ group }) => !isBuiltinGroup(group))
      .map(({ group }) => group);
    let hasChanged = false;
    for (const object of new Set([...objects, ...claims, ...allPods].filter(isTerminating))) {
      const removed = operatorFinalizers(object, customGroups);
      if (removed.length === 0) continue;
      const finalizers = object.metadata.finalizers!.filter((name) => !removed.includes(name));
      await this.#cluster.api.patch(this.#targetOf(object, kinds), "merge", {
        metadata: { finalizers },
      });
      for (const name of removed)
        this.notes.add(`a controller is assumed to remove the finalizer ${name}`);
      hasChanged = true;
    }
    return hasChanged;
  }

  async #passReadinessGates(state: ClusterState): Promise<boolean> {
    const closedGatesOf = (pod: core.Pod): string[] =>
      (pod.spec.readinessGates ?? [])
        .map(({ conditionType }) => conditionType)
        .filter((type) => !condition(pod, type));
    const waiting = state.pods.filter((pod) => closedGatesOf(pod).length > 0);
    for (const pod of waiting) {
      const { namespace, name = "" } = pod.metadata;
      const conditions = closedGatesOf(pod).map((type) => ({ type, status: "True" }));
      const target = { ...pods, namespace, name, subresource: "status" };
      await this.#cluster.api.patch(target, "strategic", { status: { conditions } });
      for (const { type } of conditions)
        this.notes.add(`the readiness gate ${type} is assumed to pass`);
    }
    return waiting.length > 0;
  }
}
