// Decides how a Deployment creates and scales its ReplicaSets
// (k8s.io/kubernetes/pkg/controller/deployment). Each step sees the ReplicaSets as the earlier
// steps' writes will leave them.

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { selectsAll } from "../../api/rules/label-matcher.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { deployments, replicaSets } from "../../client/resources.ts";
import { byCreation } from "../framework/by-creation.ts";
import {
  create,
  event,
  type Plan,
  remove,
  update,
  updateStatus,
  type Write,
} from "../framework/write.ts";
import {
  buildNewReplicaSet,
  findNewReplicaSet,
  maxRevision,
  withReplicasAnnotations,
  withRevision,
} from "./revision.ts";
import { rollBack, rollbackTarget } from "./rollback.ts";
import {
  type Condition,
  calculateStatus,
  conditionOf,
  type DeploymentStatus,
  isComplete,
  newCondition,
  reasons,
  rolloutStatus,
  untilProgressDeadline,
  withCondition,
} from "./status.ts";
import {
  actualReplicaCount,
  annotations,
  availableAfterScaleDown,
  byRevision,
  bySizeNewer,
  bySizeOlder,
  type Deployment,
  desiredReplicaCount,
  desiredReplicasAnnotation,
  getReplicaSetProportion,
  hasNoSurplusPods,
  hasProgressDeadline,
  hasStaleStatus,
  isActiveSet,
  isRolling,
  maxSurge,
  maxUnavailable,
  newSetReplicas,
  type ReplicaSet,
  replicasOf,
  revisionOf,
  terminatingReplicaCount,
} from "./util.ts";

export interface DeploymentInput {
  deployment: Deployment;
  /** The ReplicaSets that the Deployment controls. */
  sets: readonly ReplicaSet[];
  /** Returns a ReplicaSet's pods. Only the Recreate strategy calls this. */
  podsOf(set: ReplicaSet): readonly coreV1.Pod[];
  /** Whether the status includes `terminatingReplicas`. */
  reportsTerminating: boolean;
  /** Milliseconds since the epoch. */
  now: number;
}

export function reconcileDeployment(input: DeploymentInput): Plan {
  const d = input.deployment;
  if (selectsAll(d.spec.selector)) {
    const writes: Write[] = [
      event(
        deployments,
        d,
        "Warning",
        "SelectingAll",
        "This deployment is selecting all pods. A non-empty selector is required.",
      ),
    ];
    if ((d.status?.observedGeneration ?? 0) < (d.metadata.generation ?? 0))
      writes.push(
        updateStatus(deployments, {
          ...d,
          status: { ...d.status, observedGeneration: d.metadata.generation },
        }),
      );
    return { writes };
  }
  const rollout = new Rollout(input);
  if (d.metadata.deletionTimestamp) return rollout.finish(false);
  rollout.checkPausedConditions();
  if (d.spec.paused) return rollout.scale();
  const revision = rollbackTarget(d);
  if (revision !== undefined) return rollout.rollBack(revision);
  if (rollout.isScalingEvent) return rollout.scale();
  return isRolling(d) ? rollout.rolloutRolling() : rollout.rolloutRecreate();
}

class Rollout {
  readonly #d: Deployment;
  readonly #input: DeploymentInput;
  readonly #now: number;
  readonly #writes: Write[] = [];
  readonly #events: Write[] = [];
  #new: ReplicaSet | undefined;
  #old: ReplicaSet[];
  #conditions: readonly Condition[];
  #revision: string | undefined;

  constructor(input: DeploymentInput) {
    this.#input = input;
    this.#d = input.deployment;
    this.#now = input.now;
    this.#conditions = this.#d.status?.conditions ?? [];
    this.#revision = this.#d.metadata.annotations?.[annotations.revision];
    this.#new = findNewReplicaSet(this.#d, input.sets);
    this.#old = input.sets.filter((rs) => rs !== this.#new);
  }

  get #all(): ReplicaSet[] {
    return this.#new ? [...this.#old, this.#new] : [...this.#old];
  }

  /** Whether `spec.replicas` has changed since the ReplicaSets were last scaled. */
  get isScalingEvent(): boolean {
    return this.#all.some((rs) => {
      const desired = isActiveSet(rs) ? desiredReplicasAnnotation(rs) : undefined;
      return desired !== undefined && desired !== replicasOf(this.#d);
    });
  }

  /** A pause is recorded as a condition, so that it does not count toward the progress deadline. */
  checkPausedConditions(): void {
    if (!hasProgressDeadline(this.#d)) return;
    const progressing = conditionOf(this.#conditions, "Progressing");
    if (progressing?.reason === reasons.timedOut) return;
    const recorded = progressing?.reason === reasons.paused;
    if (this.#d.spec.paused && !recorded)
      this.#setProgressing("Unknown", reasons.paused, "Deployment is paused");
    else if (!this.#d.spec.paused && recorded)
      this.#setProgressing("Unknown", reasons.resumed, "Deployment is resumed");
  }

  #setProgressing(status: Condition["status"], reason: string, message: string): void {
    this.#conditions = withCondition(
      this.#conditions,
      newCondition("Progressing", status, reason, message, this.#now),
    );
  }

  /** Updates the new ReplicaSet's annotations, or creates the ReplicaSet. */
  #syncNewSet(createIfMissing: boolean): void {
    const revision = maxRevision(this.#old) + 1n;
    if (this.#new) {
      const recorded = withRevision(this.#new, this.#d, revision);
      const minReadySeconds = this.#d.spec.minReadySeconds ?? 0;
      const next =
        (recorded.spec.minReadySeconds ?? 0) === minReadySeconds
          ? recorded
          : { ...recorded, spec: { ...recorded.spec, minReadySeconds } };
      if (next !== this.#new) this.#replace(this.#new, next);
      this.#revision = String(revisionOf(next) || revision);
      if (hasProgressDeadline(this.#d) && !conditionOf(this.#conditions, "Progressing"))
        this.#setProgressing(
          "True",
          reasons.foundNewSet,
          `Found new replica set ${JSON.stringify(next.metadata.name)}`,
        );
      return;
    }
    if (!createIfMissing) return;
    const created = buildNewReplicaSet(this.#d, this.#old, revision);
    this.#new = created;
    this.#writes.push(create(replicaSets, created));
    if (replicasOf(created) > 0)
      this.#recordScalingEvent(
        `Scaled up replica set ${created.metadata.name} from 0 to ${replicasOf(created)}`,
      );
    this.#revision = String(revision);
    if (hasProgressDeadline(this.#d))
      this.#setProgressing(
        "True",
        reasons.newSetCreated,
        `Created new replica set ${JSON.stringify(created.metadata.name)}`,
      );
  }

  /** Merges all changes to one ReplicaSet into a single write. */
  #replace(before: ReplicaSet, after: ReplicaSet): void {
    const at = this.#writes.findIndex(
      (w) => (w.op === "update" || w.op === "create") && w.object === before,
    );
    const write = this.#writes[at];
    if (write?.op === "create") this.#writes[at] = create(replicaSets, after);
    else if (write) this.#writes[at] = update(replicaSets, after);
    else this.#writes.push(update(replicaSets, after));
    if (this.#new === before) this.#new = after;
    else this.#old = this.#old.map((rs) => (rs === before ? after : rs));
  }

  /** Returns whether the set's size changes. */
  #scaleReplicaSet(rs: ReplicaSet, replicas: number): boolean {
    const before = replicasOf(rs);
    if (before === replicas) return false;
    this.#replace(rs, withReplicasAnnotations({ ...rs, spec: { ...rs.spec, replicas } }, this.#d));
    this.#recordScalingEvent(
      `Scaled ${before < replicas ? "up" : "down"} replica set ${rs.metadata.name} from ${before} to ${replicas}`,
    );
    return true;
  }

  #recordScalingEvent(message: string): void {
    this.#events.push(event(deployments, this.#d, "Normal", "ScalingReplicaSet", message));
  }

  /** The current template gets its revision first, so that it can be returned to. */
  rollBack(revision: bigint): Plan {
    this.#syncNewSet(true);
    return {
      writes: [...this.#writes, ...this.#events, ...rollBack(this.#d, this.#all, revision)],
    };
  }

  rolloutRolling(): Plan {
    this.#syncNewSet(true);
    if (this.#reconcileNewReplicaSet()) return this.finish(true);
    if (this.#reconcileOldReplicaSets()) return this.finish(true);
    this.#cleanUpWhenDone();
    return this.finish(true);
  }

  #reconcileNewReplicaSet(): boolean {
    const rs = this.#new!;
    if (replicasOf(rs) === replicasOf(this.#d)) return false;
    if (replicasOf(rs) > replicasOf(this.#d)) return this.#scaleReplicaSet(rs, replicasOf(this.#d));
    return this.#scaleReplicaSet(rs, newSetReplicas(this.#d, this.#all, rs));
  }

  #reconcileOldReplicaSets(): boolean {
    const d = this.#d;
    if (desiredReplicaCount(this.#old) === 0) return false;
    const minAvailable = replicasOf(d) - maxUnavailable(d);
    const newUnavailable = replicasOf(this.#new!) - (this.#new!.status?.availableReplicas ?? 0);
    let maxScaledDown = desiredReplicaCount(this.#all) - minAvailable - newUnavailable;
    if (maxScaledDown <= 0) return false;
    let changed = false;
    // Scale down unhealthy replicas first: that costs no availability, and they could block the
    // rollout.
    for (const rs of [...this.#old].sort(byCreation)) {
      const unhealthy = replicasOf(rs) - (rs.status?.availableReplicas ?? 0);
      if (maxScaledDown <= 0) break;
      if (replicasOf(rs) === 0 || unhealthy <= 0) continue;
      const scaleDownCount = Math.min(maxScaledDown, unhealthy);
      changed = this.#scaleReplicaSet(rs, replicasOf(rs) - scaleDownCount) || changed;
      maxScaledDown -= scaleDownCount;
    }
    let totalScaleDownCount = availableAfterScaleDown(this.#all) - minAvailable;
    for (const rs of [...this.#old].sort(byCreation)) {
      if (totalScaleDownCount <= 0) break;
      if (replicasOf(rs) === 0) continue;
      const scaleDownCount = Math.min(replicasOf(rs), totalScaleDownCount);
      changed = this.#scaleReplicaSet(rs, replicasOf(rs) - scaleDownCount) || changed;
      totalScaleDownCount -= scaleDownCount;
    }
    return changed;
  }

  rolloutRecreate(): Plan {
    this.#syncNewSet(false);
    let scaledDown = false;
    for (const rs of this.#old.filter(isActiveSet))
      scaledDown = this.#scaleReplicaSet(rs, 0) || scaledDown;
    if (scaledDown || this.#oldPodsRunning()) return this.finish(true);
    if (!this.#new) this.#syncNewSet(true);
    this.#scaleReplicaSet(this.#new!, replicasOf(this.#d));
    this.#cleanUpWhenDone();
    return this.finish(true);
  }

  #oldPodsRunning(): boolean {
    return (
      this.#old.some(hasStaleStatus) ||
      actualReplicaCount(this.#old) > 0 ||
      this.#old.some((rs) => this.#input.podsOf(rs).some((p) => !isTerminal(p)))
    );
  }

  /** Handles a pause or a scaling event: resizes the ReplicaSets, but creates none. */
  scale(): Plan {
    this.#syncNewSet(false);
    this.#scaleSets();
    if (this.#d.spec.paused) this.#cleanUp();
    return this.finish(false);
  }

  #scaleSets(): void {
    const d = this.#d;
    const single = this.#findActiveOrLatest();
    if (single === "none") return;
    if (single) {
      if (isActiveSet(single)) this.#scaleAndAnnotate(single, replicasOf(d));
      else this.#scaleReplicaSet(single, replicasOf(d));
      return;
    }
    if (this.#isSaturated()) {
      for (const rs of this.#old.filter(isActiveSet)) this.#scaleReplicaSet(rs, 0);
      return;
    }
    if (!isRolling(d)) return;
    const active = this.#all.filter(isActiveSet);
    const allowed = replicasOf(d) > 0 ? replicasOf(d) + maxSurge(d) : 0;
    const toAdd = allowed - desiredReplicaCount(active);
    // Scaling up waits until the surplus pods are deleted.
    if (toAdd > 0 && !active.every(hasNoSurplusPods)) return;
    if (toAdd > 0) active.sort(bySizeNewer);
    else if (toAdd < 0) active.sort(bySizeOlder);
    let added = 0;
    const sizes = active.map((rs) => {
      const proportion = getReplicaSetProportion(rs, d, toAdd, added);
      added += proportion;
      return replicasOf(rs) + proportion;
    });
    // The rounding remainder goes to the largest ReplicaSet.
    if (toAdd !== 0 && sizes.length > 0) sizes[0] = Math.max(0, sizes[0]! + toAdd - added);
    for (const [i, rs] of active.entries()) this.#scaleAndAnnotate(rs, sizes[i]!);
  }

  /** A scaling event lasts until the annotations are up to date, even if the size already is. */
  #scaleAndAnnotate(rs: ReplicaSet, replicas: number): void {
    if (this.#scaleReplicaSet(rs, replicas)) return;
    const annotated = withReplicasAnnotations(rs, this.#d);
    if (annotated !== rs) this.#replace(rs, annotated);
  }

  /**
   * The only active ReplicaSet, or the newest if none is active. Undefined if several are active.
   */
  #findActiveOrLatest(): ReplicaSet | "none" | undefined {
    const active = this.#all.filter(isActiveSet);
    if (active.length > 1) return undefined;
    return active[0] ?? this.#new ?? [...this.#old].sort(byCreation).at(-1) ?? "none";
  }

  #isSaturated(): boolean {
    const rs = this.#new;
    if (!rs) return false;
    const desired = replicasOf(this.#d);
    return (
      replicasOf(rs) === desired &&
      desiredReplicasAnnotation(rs) === desired &&
      (rs.status?.availableReplicas ?? 0) === desired
    );
  }

  #cleanUpWhenDone(): void {
    if (isComplete(this.#d, this.#d.status ?? {})) this.#cleanUp();
  }

  #cleanUp(): void {
    const limit = this.#d.spec.revisionHistoryLimit;
    if (limit === undefined || limit === 2147483647) return;
    const alive = this.#old.filter((rs) => !rs.metadata.deletionTimestamp);
    for (const rs of alive.sort(byRevision).slice(0, Math.max(0, alive.length - limit))) {
      const hasReplicas = (rs.status?.replicas ?? 0) !== 0 || replicasOf(rs) !== 0;
      if (hasReplicas || (rs.metadata.generation ?? 0) > (rs.status?.observedGeneration ?? 0))
        continue;
      this.#writes.push(remove(replicaSets, rs));
    }
  }

  /** Completes the plan with a status update, or else with a requeue at the progress deadline. */
  finish(rolling: boolean): Plan {
    const d = this.#d;
    const collisions = d.status?.collisionCount;
    const baseStatus: DeploymentStatus = rolling
      ? rolloutStatus(d, this.#all, this.#new, this.#conditions, collisions, this.#now)
      : calculateStatus(d, this.#all, this.#new, this.#conditions, collisions, this.#now);
    const terminatingReplicas = this.#input.reportsTerminating
      ? terminatingReplicaCount(this.#all)
      : undefined;
    const status =
      terminatingReplicas === undefined ? baseStatus : { ...baseStatus, terminatingReplicas };
    const sameRevision = this.#revision === d.metadata.annotations?.[annotations.revision];
    const writes = [...this.#writes, ...this.#events];
    if (sameRevision && deepEqual(status, d.status)) {
      const requeueAfter = rolling ? untilProgressDeadline(d, status, this.#now) : undefined;
      return { writes, ...(requeueAfter === undefined ? {} : { requeueAfter }) };
    }
    const metadata = sameRevision
      ? d.metadata
      : {
          ...d.metadata,
          annotations: { ...d.metadata.annotations, [annotations.revision]: this.#revision! },
        };
    writes.push(updateStatus(deployments, { ...d, metadata, status }));
    return { writes };
  }
}
