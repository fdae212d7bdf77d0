// The scale subresource (autoscaling/v1 Scale).

import { deepFreeze } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as autoscaling from "../../api/gen/autoscaling/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import type { KubeObject } from "../../api/object.ts";
import { labelSelectorAsSelector } from "../../api/rules/selectors.ts";
import { timestamp } from "../../api/rules/time.ts";
import { invalid } from "../../api/status.ts";
import { Errors } from "../../api/validation/errors.ts";
import { validateObjectMeta } from "../../api/validation/meta.ts";
import { withVersionWording } from "../../api/validation/version-wording.ts";
import { runAdmission } from "../registry/admit.ts";
import { managedFieldsOf } from "../registry/managed.ts";
import { mutableCopy } from "../registry/patch.ts";
import { checkPreconditions } from "../registry/preconditions.ts";
import type { Subresource } from "../registry/registry.ts";
import { update } from "../registry/write.ts";
import { Entry } from "../storage/entry.ts";
import { managersAfterScale, managersOfScale } from "./scale-managers.ts";

const info = kindOf({ group: "autoscaling", version: "v1", kind: "Scale" })!;

/** The common fields of scalable kinds. A ReplicationController's selector is a plain map. */
interface Scalable extends KubeObject {
  spec?: { replicas?: number; selector?: metaV1.LabelSelector & Record<string, string> };
  status?: { replicas?: number };
}

/** Reads and writes a kind's replicas. */
export interface ReplicasAccessor {
  /** The field path of the desired replicas. */
  readonly path: readonly string[];
  read(object: KubeObject): { specReplicas?: number; statusReplicas?: number; selector?: string };
  /** Sets the desired replicas in place. The caller passes a mutable copy of the object. */
  write(object: KubeObject, desired: number): void;
}

/** A Scale's labels and annotations are not stored, but had to be valid before 1.37. */
function validateScale({ metadata, spec }: autoscaling.Scale, gates: FeatureGates): void {
  const errors = new Errors(gates);
  if (!gates.has("ScaleMetadataIgnored"))
    validateObjectMeta({ namespaced: true, nameErrors: () => [] }, metadata, errors);
  errors.nonNegative("spec.replicas", spec?.replicas);
  if (errors.list.length > 0)
    throw invalid(
      { group: "autoscaling", kind: "Scale" },
      metadata.name ?? "",
      withVersionWording("Scale", errors.list, gates),
    );
}

export function scaleSubresource(
  replicas: ReplicasAccessor,
): Required<Pick<Subresource<autoscaling.Scale>, "kind" | "read" | "write">> {
  const scaleOf = (object: KubeObject): autoscaling.Scale => {
    const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata;
    const { specReplicas: desired, statusReplicas: observed = 0, selector } = replicas.read(object);
    return deepFreeze({
      kind: "Scale",
      apiVersion: "autoscaling/v1",
      metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
      spec: desired ? { replicas: desired } : {},
      status: { replicas: observed, ...(selector ? { selector } : {}) },
    });
  };
  const read = (entry: Entry) => new Entry(entry.key, entry.revision, scaleOf(entry.object));
  return {
    kind: info,
    read,
    async write(registry, resource, context, target, next, patchType) {
      const applyScale = async (current: KubeObject | undefined) => {
        const [object, old] = [mutableCopy(current!), scaleOf(current!)];
        // Field management runs on the Scale. A Scale omits `replicas: 0`, so scaling to zero
        // leaves the field without a manager.
        const managed = {
          ...old,
          metadata: { ...old.metadata, managedFields: managersOfScale(object, replicas.path) },
        };
        const sent = await next(patchType === "apply" ? managed : old);
        // A Scale needs no resourceVersion, even if its object does.
        const claimed = {
          uid: sent.metadata.uid,
          resourceVersion: sent.metadata.resourceVersion || old.metadata.resourceVersion,
        };
        const patchRule = resource.info.definition ? "patch" : "patchScale";
        const at = { ...target, resource, context };
        checkPreconditions(patchType ? patchRule : "update", at, claimed, old.metadata);
        const entries =
          patchType === "apply"
            ? sent.metadata.managedFields
            : managedFieldsOf(
                { info, gates: registry.gates, context },
                managed,
                sent,
                "scale",
                timestamp(registry.now()),
              );
        object.metadata.managedFields = managersAfterScale(object, replicas.path, entries);
        const attributes = {
          operation: "update",
          resource,
          subresource: "scale",
          bodyKind: info,
          old,
          context,
        } as const;
        const validated = (mutated: autoscaling.Scale): autoscaling.Scale => {
          const metadata = { ...mutated.metadata, name: target.name, namespace: target.namespace };
          if (!resource.info.definition) validateScale({ ...mutated, metadata }, registry.gates);
          return { ...old, spec: mutated.spec };
        };
        const desired = await runAdmission(registry, { ...attributes, object: sent }, validated);
        replicas.write(object, desired.spec?.replicas ?? 0);
        return object;
      };
      const options = { subresource: "scale", prepare: () => {}, skipManagedFields: true };
      const { entry, created } = await update(
        registry,
        resource,
        { ...context, skipAdmission: true },
        target.namespace,
        target.name,
        applyScale,
        options,
      );
      return { entry: read(entry), created };
    },
  };
}

export const scale = scaleSubresource({
  path: ["spec", "replicas"],
  read({ kind, spec = {}, status }: Scalable) {
    const selector =
      kind === "ReplicationController" ? { matchLabels: spec.selector } : spec.selector;
    return {
      specReplicas: spec.replicas,
      statusReplicas: status?.replicas,
      selector: spec.selector && labelSelectorAsSelector(selector).toString(),
    };
  },
  write(object: Scalable, replicas) {
    object.spec = { ...object.spec, replicas };
  },
});
