// What the cluster tells the scheduler: nodes and bound pods go to the cache, others to
// the queue, and what may give a waiting pod its place is told as an event.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { awaitsEvaluation } from "../api/rules/deferred-resize.ts";
import { isTerminal } from "../api/rules/pods.ts";
import type { Clock } from "../client/clock.ts";
import type { Cache } from "./cache.ts";
import { evaluatesResizes, resizeInfo } from "./deferred-resize.ts";
import type { Devices } from "./devices/mod.ts";
import type { Profile } from "./framework/profile.ts";
import { type ClusterEvent, nodeEvents, podEvents } from "./hints.ts";
import type { Namespaces } from "./namespaces.ts";
import type { Nominator } from "./nominator.ts";
import { podInfo, podKey } from "./pod-info.ts";
import type { Preemptions } from "./preemption.ts";
import type { SchedulingQueue } from "./queue.ts";
import type { Sources } from "./sources.ts";

export interface EventHandlersParts {
  cache: Cache;
  queue: SchedulingQueue;
  nominator: Nominator;
  preemptions: Preemptions;
  namespaces: Namespaces;
  profiles: ReadonlyMap<string, Profile>;
  devices: Devices;
  clock: Clock;
  event(event: ClusterEvent): void;
  /** There is a pod to place. */
  wake(): void;
}

export class EventHandlers {
  readonly #parts: EventHandlersParts;
  readonly #evaluatesResizes: boolean;

  constructor(parts: EventHandlersParts) {
    this.#parts = parts;
    this.#evaluatesResizes = [...parts.profiles.values()].some(evaluatesResizes);
  }

  /** Hears of all that is there and of each change. Returns what ends that. */
  follow(sources: Sources): (() => void)[] {
    const { event, devices } = this.#parts;
    const known = this.#parts.namespaces;
    const { nodes, pods, namespaces, claims, volumes, classes, drivers, capacities, csiNodes, attachments } = sources;
    const namespaceSeen = (namespace: coreV1.Namespace) => {
      if (known.set(namespace)) event({ resource: "namespace" });
    };
    const claimSeen = (claim: coreV1.PersistentVolumeClaim) => event({ resource: "claim", claim });
    const volumeSeen = () => event({ resource: "volume" });
    // Which plugins a pending pod needs depends on the classes that provide its extended resources.
    const deviceClassSeen = () => {
      for (const pod of pods.lister.list()) if (!pod.spec.nodeName && !isTerminal(pod)) this.#podSeen(pod, pod);
    };
    return [
      nodes.on({
        add: (node) => this.#nodeAdded(node),
        update: (before, node) => this.#nodeUpdated(before, node),
        delete: (node) => this.#nodeGone(node),
      }),
      pods.on({
        add: (pod) => this.#podSeen(undefined, pod),
        update: (before, pod) => this.#podSeen(before, pod),
        delete: (pod) => this.#podGone(pod),
      }),
      namespaces.on({
        add: namespaceSeen,
        update: (_, namespace) => namespaceSeen(namespace),
        delete: (namespace) => known.delete(namespace),
      }),
      claims.on({ add: claimSeen, update: (_, claim) => claimSeen(claim) }),
      volumes.on({ add: volumeSeen, update: volumeSeen }),
      classes.on({ add: volumeSeen, update: volumeSeen }),
      drivers.on({ update: volumeSeen, delete: volumeSeen }),
      capacities.on({ add: volumeSeen, update: volumeSeen }),
      csiNodes.on({ add: volumeSeen, update: volumeSeen }),
      attachments.on({ delete: volumeSeen }),
      sources.deviceClasses.on({ add: deviceClassSeen, update: deviceClassSeen, delete: deviceClassSeen }),
      ...devices.follow(sources, event),
    ];
  }

  #nodeAdded(node: coreV1.Node): void {
    const { cache, event } = this.#parts;
    cache.setNode(node);
    event({ resource: "node", change: "added", node });
  }

  #nodeUpdated(before: coreV1.Node, node: coreV1.Node): void {
    const { cache, event } = this.#parts;
    cache.setNode(node);
    for (const change of nodeEvents(before, node)) event(change);
  }

  #nodeGone(node: coreV1.Node): void {
    const { cache, event } = this.#parts;
    cache.removeNode(node.metadata.name!);
    event({ resource: "node", change: "removed", node });
  }

  #podSeen(before: coreV1.Pod | undefined, pod: coreV1.Pod): void {
    const { cache, queue, nominator, profiles, devices, clock, event, wake } = this.#parts;
    const key = podKey(pod);
    if (pod.spec.nodeName || isTerminal(pod)) {
      if (!this.#evaluatesResizes || !this.#queueResize(pod)) queue.remove(key);
      if (nominator.remove(key, pod.spec.nodeName)) event({ resource: "pod", change: "removed", pod });
      cache.setPod(pod);
      for (const change of podEvents(before, pod)) event(change);
      return;
    }
    const profile = profiles.get(pod.spec.schedulerName || "default-scheduler");
    if (!profile || pod.metadata.deletionTimestamp) {
      queue.remove(key);
      if (nominator.remove(key)) event({ resource: "pod", change: "removed", pod });
      return;
    }
    // Its binding is on the way.
    if (cache.isAssumed(key)) return;
    const info = podInfo(pod, cache.columns, devices.profileFor(pod, profile));
    const freed = nominator.observe(before?.status?.nominatedNodeName, info);
    queue.update(info, clock.elapsed());
    if (freed) event({ resource: "pod", change: "removed", pod });
    wake();
  }

  /** Returns whether the pod is in the queue for a deferred resize. */
  #queueResize(pod: coreV1.Pod): boolean {
    if (!awaitsEvaluation(pod) || isTerminal(pod) || pod.metadata.deletionTimestamp) return false;
    const { cache, queue, profiles, clock, wake } = this.#parts;
    const profile = profiles.get(pod.spec.schedulerName || "default-scheduler");
    if (!profile || !evaluatesResizes(profile)) return false;
    const info = resizeInfo(pod, cache.columns, profile);
    // After a relist, the queue may still hold it from before its binding.
    if (!queue.get(info.key)?.info.pod.spec.nodeName) queue.remove(info.key);
    queue.update(info, clock.elapsed());
    wake();
    return true;
  }

  #podGone(pod: coreV1.Pod): void {
    const { cache, queue, nominator, preemptions, event } = this.#parts;
    const key = podKey(pod);
    queue.remove(key);
    const nominated = nominator.remove(key);
    preemptions.end(key);
    cache.removePod(key);
    if ((pod.spec.nodeName && !isTerminal(pod)) || nominated) event({ resource: "pod", change: "removed", pod });
  }
}
