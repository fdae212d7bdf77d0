// What became of a write, as far as the cluster shows it.
import type * as autoscaling from "../../../api/gen/autoscaling/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { pendingOf } from "../model/pending.ts";
import { type ApiError, getJson, pause } from "./api.ts";
import { list } from "./objects.ts";

/** Milliseconds before each look, so that a wait that ends at once is not reported. */
const lookDelays = [50, 200, 500];

/** Returns a sentence for each object whose change has not taken effect yet. */
export async function pendingChanges(
  kind: Kind,
  objects: readonly KubeObject[],
): Promise<string[]> {
  const pending = new Map(objects.map(({ metadata }) => [metadata, ""]));
  for (const ms of lookDelays) {
    if (pending.size > 0) await pause(ms);
    for (const metadata of pending.keys()) {
      const sentence = await getJson<KubeObject>(
        pathOf(kind, metadata.namespace, metadata.name),
      ).then(
        (latest) => {
          const cause = latest.metadata.uid === metadata.uid && pendingOf(kind.id, latest);
          return cause && `Waiting for ${cause}.`;
        },
        ({ code, message }: ApiError) => code !== 404 && `The result is unknown: ${message}`,
      );
      if (sentence) pending.set(metadata, sentence);
      else pending.delete(metadata);
    }
  }
  return [...pending.values()];
}

/** Says who else sets an object's number of replicas, if anyone whom the user can see does. */
export async function replicasWarning(kind: Kind, { metadata }: KubeObject): Promise<string> {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  const autoscalers = await list<autoscaling.HorizontalPodAutoscaler>(
    `/apis/autoscaling/v1/namespaces/${metadata.namespace}/horizontalpodautoscalers`,
    {},
  ).catch(() => []);
  for (const { metadata: autoscaler, spec } of autoscalers)
    if (spec?.scaleTargetRef.kind === kind.kind && spec.scaleTargetRef.name === metadata.name)
      return `HorizontalPodAutoscaler ${autoscaler.name} may change this: it keeps ${spec.minReplicas} to ${spec.maxReplicas} replicas.`;
  return owner ? `${owner.kind} ${owner.name} may change this: it owns the ${kind.kind}.` : "";
}

/**
 * The message after a write to an object.
 * @param stored says what the server has stored
 */
export async function outcomeOf(
  { kind, object }: { kind: Kind; object: KubeObject },
  stored: string,
  { isScaled = false } = {},
): Promise<string> {
  const warning = isScaled ? await replicasWarning(kind, object) : "";
  return [stored, ...(warning ? [warning] : await pendingChanges(kind, [object]))].join(" ");
}
