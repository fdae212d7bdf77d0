// Rolls a Deployment back to the revision that an annotation names. The annotation is what is left of
// `spec.rollbackTo` in the API versions before apps/v1.
import { parseInt64 } from "../../api/rules/int64.ts";
import type { EventType } from "../../client/events.ts";
import { deployments } from "../../client/resources.ts";
import { equalIgnoreHash, TEMPLATE_HASH_LABEL } from "../framework/hash.ts";
import { event, update, type Write } from "../framework/write.ts";
import { annotationsToSkip, ROLLBACK_TO } from "./revision.ts";
import { byRevision, type Deployment, type ReplicaSet, revisionOf } from "./util.ts";

/** The requested revision, where 0 is the previous one. */
export const rollbackTarget = ({ metadata }: Deployment): bigint | undefined =>
  parseInt64(metadata.annotations?.[ROLLBACK_TO] ?? "");

/** Returns the writes that end the request, whether or not the revision exists. */
export function rollBack(d: Deployment, sets: readonly ReplicaSet[], revision: bigint): Write[] {
  const { [ROLLBACK_TO]: _, ...annotations } = d.metadata.annotations ?? {};
  const cleared = { ...d, metadata: { ...d.metadata, annotations } };
  const finish = (next: Deployment, type: EventType, reason: string, message: string): Write[] => [
    update(deployments, next),
    event(deployments, d, type, `DeploymentRollback${reason}`, message),
  ];
  const name = JSON.stringify(d.metadata.name);
  const target =
    revision === 0n
      ? [...sets].sort(byRevision).at(-2)
      : sets.find((rs) => revisionOf(rs) === revision);
  if (!target) {
    const missing = revision === 0n ? "last revision" : "the revision to rollback to";
    return finish(cleared, "Warning", "RevisionNotFound", `Unable to find ${missing}.`);
  }
  if (equalIgnoreHash(target.spec.template, d.spec.template)) {
    const message = `The rollback revision contains the same template as current deployment ${name}`;
    return finish(cleared, "Warning", "TemplateUnchanged", message);
  }
  const message = `Rolled back deployment ${name} to revision ${revisionOf(target)}`;
  return finish(restoredFrom(target, cleared), "Normal", "", message);
}

/** The user's annotations, such as the change cause, go back with the template. */
function restoredFrom({ metadata, spec }: ReplicaSet, d: Deployment): Deployment {
  const annotations = Object.fromEntries([
    ...Object.entries(d.metadata.annotations ?? {}).filter(([key]) => annotationsToSkip.has(key)),
    ...Object.entries(metadata.annotations ?? {}).filter(([key]) => !annotationsToSkip.has(key)),
  ]);
  const { [TEMPLATE_HASH_LABEL]: _, ...labels } = spec.template?.metadata?.labels ?? {};
  const template = { ...spec.template, metadata: { ...spec.template?.metadata, labels } };
  return { ...d, metadata: { ...d.metadata, annotations }, spec: { ...d.spec, template } };
}
