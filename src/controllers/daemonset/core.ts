// What a DaemonSet should do about its pods (k8s.io/kubernetes/pkg/controller/daemon).

import type * as appsV1 from "../../api/gen/apps/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { daemonSets } from "../../client/resources.ts";
import { byCreation } from "../framework/by-creation.ts";
import { REVISION_LABEL } from "../framework/history.ts";
import { isAvailable, podFromTemplate } from "../framework/pods.ts";
import { scaled } from "../framework/scaled.ts";
import { bindToNode, nodeOf, placement } from "./placement.ts";

export interface DaemonInput {
  set: appsV1.DaemonSet;
  pods: readonly coreV1.Pod[];
  nodes: readonly coreV1.Node[];
  /** The hash of the present template. */
  hash: string;
  now: number;
  /** Whether a failed pod on this node may be replaced yet. */
  mayReplace(node: string): boolean;
}

export interface DaemonPlan {
  create: coreV1.Pod[];
  remove: coreV1.Pod[];
  /** Among `remove`: those that have ended by themselves, for an event each. */
  ended: coreV1.Pod[];
  status: appsV1.DaemonSetStatus;
}

/** One node, and the pods of the set that are on it or meant for it. */
interface Place {
  name: string;
  /** Whether a pod belongs there, and whether one that is there may stay. */
  run: boolean;
  stay: boolean;
  pods: coreV1.Pod[];
}

interface Rollout {
  /** How many of the wanted pods may be missing, or come before those that they replace are gone. */
  unavailable: number;
  surge: number;
  wanted: number;
  isNew(pod: coreV1.Pod): boolean;
  isAvailable(pod: coreV1.Pod): boolean;
}

export function reconcileDaemonSet(input: DaemonInput): DaemonPlan {
  const { set, now } = input;
  const places = placesOf(input);
  const wanted = places.filter((place) => place.run).length;
  const { type, rollingUpdate } = set.spec.updateStrategy ?? {};
  const surge = type === "OnDelete" ? 0 : scaled(rollingUpdate?.maxSurge ?? 0, wanted, true);
  const rollout: Rollout = {
    surge,
    unavailable: surge > 0 ? 0 : Math.max(1, scaled(rollingUpdate?.maxUnavailable ?? 1, wanted, true)),
    wanted,
    isNew: (pod) => pod.metadata.labels?.[REVISION_LABEL] === input.hash,
    isAvailable: (pod) => isAvailable(pod, set.spec.minReadySeconds ?? 0, now),
  };
  const plan: DaemonPlan = { create: [], remove: [], ended: [], status: statusOf(set, places, rollout) };
  const create = (name: string) => plan.create.push(newPod(set, name, input.hash));
  for (const place of places) tend(place, rollout, plan, () => create(place.name), input.mayReplace(place.name));
  // An update waits until each node has what it should have.
  if (type === "OnDelete" || plan.create.length + plan.remove.length > 0) return plan;
  if (surge > 0) for (const name of replaceAhead(places, rollout, plan)) create(name);
  else plan.remove.push(...replaceable(places, rollout));
  return plan;
}

function placesOf({ set, pods, nodes }: DaemonInput): Place[] {
  const places = new Map<string, Place>();
  for (const node of nodes) {
    const name = node.metadata.name ?? "";
    places.set(name, { name, ...placement(set.spec.template, node), pods: [] });
  }
  // A node that is gone takes its pods with it. One that has ended and is deleted is only held by somebody's finalizer.
  for (const pod of pods) if (!isTerminal(pod) || !pod.metadata.deletionTimestamp) places.get(nodeOf(pod) ?? "")?.pods.push(pod);
  for (const place of places.values()) place.pods.sort(bySeniority);
  return [...places.values()];
}

/** Sees to it that one node has the one pod that it should have. */
function tend({ run, stay, pods }: Place, rollout: Rollout, plan: DaemonPlan, create: () => void, mayReplace: boolean): void {
  const present = pods.filter((pod) => !pod.metadata.deletionTimestamp);
  if (!stay) {
    plan.remove.push(...present);
    return;
  }
  if (run && pods.length === 0) {
    create();
    return;
  }
  for (const pod of present) {
    // Its kubelet may refuse it again at once.
    if (!isTerminal(pod) || (pod.status?.phase === "Failed" && !mayReplace)) continue;
    plan.remove.push(pod);
    plan.ended.push(pod);
  }
  const alive = present.filter((pod) => !isTerminal(pod));
  if (rollout.surge === 0) {
    plan.remove.push(...alive.slice(1));
    return;
  }
  if (run && alive.length === 0) create();
  if (alive.length <= 1) return;
  // Two may be there while the old one serves and the new one does not yet.
  const [fresh, ...moreFresh] = alive.filter(rollout.isNew);
  const [old, ...moreOld] = alive.filter((pod) => !rollout.isNew(pod));
  plan.remove.push(...moreFresh, ...moreOld);
  if (fresh && old && (!isReady(old) || rollout.isAvailable(fresh))) plan.remove.push(old);
}

/** The pod of the present template and the one of an older one; undefined where there are several of either. */
function generations({ pods }: Place, { isNew }: Rollout): { fresh?: coreV1.Pod; old?: coreV1.Pod } | undefined {
  const present = pods.filter((pod) => !pod.metadata.deletionTimestamp);
  const [fresh, ...moreFresh] = present.filter(isNew);
  const [old, ...moreOld] = present.filter((pod) => !isNew(pod));
  return moreFresh.length + moreOld.length > 0 ? undefined : { ...(fresh ? { fresh } : {}), ...(old ? { old } : {}) };
}

/** Old pods that may go now; their successors come when they are gone. */
function replaceable(places: readonly Place[], rollout: Rollout): coreV1.Pod[] {
  const useless: coreV1.Pod[] = [];
  const candidates: coreV1.Pod[] = [];
  let unavailable = 0;
  for (const place of places) {
    if (!place.run && place.pods.length === 0) continue;
    const { fresh, old } = generations(place, rollout) ?? {};
    if (!fresh === !old) unavailable++;
    else if (fresh) unavailable += rollout.isAvailable(fresh) ? 0 : 1;
    else if (rollout.isAvailable(old!)) candidates.push(old!);
    else {
      // One that serves nobody costs nothing to replace.
      unavailable++;
      useless.push(old!);
    }
  }
  return [...useless, ...candidates.slice(0, Math.max(0, rollout.unavailable - unavailable))];
}

/** Nodes where a new pod may come beside the old one. Old pods that nobody needs any more go into the plan. */
function replaceAhead(places: readonly Place[], rollout: Rollout, plan: DaemonPlan): string[] {
  const unserved: string[] = [];
  const served: string[] = [];
  const misplaced: coreV1.Pod[] = [];
  let surging = 0;
  let available = 0;
  for (const place of places) {
    const found = generations(place, rollout);
    const { fresh, old } = found ?? {};
    if (!found) surging++;
    const first = old ?? fresh;
    const serves = !!first && rollout.isAvailable(first);
    if (serves) available++;
    if (!old) continue;
    if (fresh) surging += rollout.isAvailable(fresh) ? 0 : 1;
    else if (place.run) (serves ? served : unserved).push(place.name);
    else if (serves) misplaced.push(old);
    else plan.remove.push(old);
  }
  // One on a node where it no longer belongs serves until there are enough others.
  plan.remove.push(...misplaced.slice(0, Math.max(0, available - rollout.wanted)));
  return [...unserved, ...served.slice(0, Math.max(0, rollout.surge - surging))];
}

/** Pods that have a node already come first. */
const bySeniority = (a: coreV1.Pod, b: coreV1.Pod) => Number(!!b.spec.nodeName) - Number(!!a.spec.nodeName) || byCreation(a, b);

/** How often the template has changed, which is less often than the spec. */
const TEMPLATE_GENERATION = "deprecated.daemonset.template.generation";

function newPod(set: appsV1.DaemonSet, node: string, hash: string): coreV1.Pod {
  const pod = podFromTemplate(daemonSets, set, set.spec.template);
  const generation = set.metadata.annotations?.[TEMPLATE_GENERATION];
  return {
    ...pod,
    metadata: {
      ...pod.metadata,
      labels: {
        ...pod.metadata.labels,
        [REVISION_LABEL]: hash,
        ...(generation === undefined ? {} : { "pod-template-generation": generation }),
      },
    },
    spec: bindToNode(pod.spec, node),
  };
}

/** Of several pods of a node the first counts. */
function statusOf(set: appsV1.DaemonSet, places: readonly Place[], rollout: Rollout): appsV1.DaemonSetStatus {
  const s = { current: 0, misscheduled: 0, ready: 0, updated: 0, available: 0 };
  for (const { run, pods } of places) {
    const [pod] = pods;
    if (!pod) continue;
    if (!run) {
      s.misscheduled++;
      continue;
    }
    s.current++;
    if (isReady(pod)) s.ready++;
    if (rollout.isAvailable(pod)) s.available++;
    if (rollout.isNew(pod)) s.updated++;
  }
  const unavailable = rollout.wanted - s.available;
  return {
    currentNumberScheduled: s.current,
    numberMisscheduled: s.misscheduled,
    desiredNumberScheduled: rollout.wanted,
    numberReady: s.ready,
    observedGeneration: set.metadata.generation,
    ...(s.updated ? { updatedNumberScheduled: s.updated } : {}),
    ...(s.available ? { numberAvailable: s.available } : {}),
    ...(unavailable ? { numberUnavailable: unavailable } : {}),
    ...(set.status?.collisionCount === undefined ? {} : { collisionCount: set.status.collisionCount }),
  };
}
