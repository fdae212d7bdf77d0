// PersistentVolumeClaims, and why they are not bound.
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import { pvcNamesOf } from "../../../../api/rules/pod-references.ts";
import { isActive } from "../../../../api/rules/pods.ts";
import { idOf, refOf } from "../../../../api/rules/references/objects.ts";
import { conditionOf, healthOf, needsAttention } from "../health.ts";
import { reasonOf } from "../reasons.ts";
import { isRecent, latestOf } from "../settling.ts";
import { type Context, keyOf } from "./context.ts";
import { type Box, connect, type Finding, mark } from "./diagram.ts";
import type { Workload } from "./owners.ts";
import { CLAIM, objectsOf } from "./snapshot.ts";

const RESOURCE = "persistentvolumeclaims";
const PROVISIONER = "volume.kubernetes.io/storage-provisioner";

export const schedulingFailureOf = (pod: core.Pod): string | undefined =>
  conditionOf(pod, "PodScheduled", "False")?.message;

export const waitsForVolume = (pod: core.Pod): boolean =>
  /persistent ?volume|VolumeBinding/i.test(schedulingFailureOf(pod) ?? "");

export const claimBox = ({ diagram, snapshot }: Context, claim: KubeObject): Box =>
  diagram.box(refOf(claim), { health: healthOf(RESOURCE, claim, snapshot.now) });

function whyUnbound({ metadata, spec }: core.PersistentVolumeClaim): string {
  const provisioner = metadata.annotations?.[PROVISIONER];
  if (spec.volumeName) return `PersistentVolume ${spec.volumeName} is not available`;
  return provisioner
    ? `it waits for the provisioner ${provisioner}`
    : "no PersistentVolume matches it";
}

/** @param pod one that uses the PVC */
function problemOf(
  context: Context,
  claim: core.PersistentVolumeClaim,
  pod?: core.Pod,
): Finding | undefined {
  const { now } = context.snapshot;
  const health = healthOf(RESOURCE, claim, now);
  if (!health || !needsAttention(health)) return undefined;
  const warnings = context.eventsOf(claim);
  const [fault] = context.linksFrom(claim).flatMap(({ faults }) => faults);
  const failure = fault?.message ?? warnings[0]?.message;
  const since = latestOf([claim, pod].map((each) => each?.metadata.creationTimestamp));
  // A provisioner needs a moment.
  if (health.label === "Pending" && !failure && isRecent(since, now)) return undefined;
  // The volume may be provisioned for the first pod, and a CronJob has none between its runs.
  if (health.label === "Pending" && !failure && !pod && context.linksTo(claim).length > 0)
    return undefined;
  const title = `PVC ${claim.metadata.name}`;
  const common = { label: health.label, cause: idOf(claim) };
  if (health.label !== "Pending" || !(pod || failure)) {
    const reason = reasonOf(RESOURCE, claim, health, { pods: [], warnings: [], now });
    return {
      ...common,
      tone: health.tone === "bad" ? "bad" : "busy",
      message: `${title}: ${reason}`,
    };
  }
  const isFailure = failure !== undefined || waitsForVolume(pod!);
  // The volume is provisioned once the pod has a node, so the pod is the cause.
  if (!isFailure && schedulingFailureOf(pod!)) return undefined;
  const message = `${title} is not bound: ${failure ?? whyUnbound(claim)}`;
  return { ...common, tone: isFailure ? "bad" : "busy", message };
}

/** Only the pods name the PVCs of claim templates and ephemeral volumes. */
export function addClaims(context: Context, { ref, pods }: Workload): void {
  for (const pod of pods.filter(isActive))
    for (const name of pvcNamesOf(pod)) {
      const target = { ...ref, group: "", kind: "PersistentVolumeClaim", name };
      const claim = context.find(target) as core.PersistentVolumeClaim | undefined;
      const box = claim ? claimBox(context, claim) : context.targetBox({ target, need: "start" });
      const arrow = connect(context.diagram.box(ref), box);
      const problem = claim && problemOf(context, claim, pod);
      if (problem) mark(arrow, problem);
    }
}

/** Adds the PVCs that no pod uses, if they need attention. */
export function addUnusedClaims(context: Context): void {
  const used = new Set(
    objectsOf<core.Pod>(context.snapshot, "/Pod")
      .filter(isActive)
      .flatMap((pod) => Array.from(pvcNamesOf(pod), (name) => `${pod.metadata.namespace}/${name}`)),
  );
  for (const claim of objectsOf<core.PersistentVolumeClaim>(context.snapshot, CLAIM)) {
    const problem = !used.has(keyOf(claim)) && problemOf(context, claim);
    if (problem) mark(claimBox(context, claim), problem);
  }
}
