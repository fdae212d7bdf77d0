// pods/binding, through which a scheduler assigns a pod to a node.

import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { kindOf } from "../../api/kinds/mod.ts";
import { dns1123Subdomain } from "../../api/names.ts";
import { withPodCondition } from "../../api/rules/conditions.ts";
import { timestamp } from "../../api/rules/time.ts";
import { badRequest, conflict, invalid } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import { validateAnnotations, validateLabels } from "../../api/validation/meta.ts";
import {
  DELETION_COST,
  validatePodAnnotations,
  validatePodAnnotationsUpdate,
} from "../../api/validation/pod-annotations.ts";
import { withVersionWording } from "../../api/validation/version-wording.ts";
import { topologyLabels } from "../admission/topology.ts";
import { checkPreconditions } from "../registry/preconditions.ts";
import type { Subresource } from "../registry/registry.ts";
import { update } from "../registry/write.ts";
import { successMeta, successStatus } from "./success.ts";

const info = kindOf({ group: "", version: "v1", kind: "Binding" })!;

/** A Binding's annotations are copied to the pod, so they must pass pod annotation validation. */
function checkPodAnnotations(
  { metadata, spec }: core.Pod,
  old: core.Pod,
  gates: FeatureGates,
): void {
  const errors = new ErrorList();
  validatePodAnnotationsUpdate(metadata.annotations, old.metadata.annotations, errors);
  const { [DELETION_COST]: _, ...others } = metadata.annotations ?? {};
  validatePodAnnotations(
    gates.has("BindingDeletionCostValidated") ? metadata.annotations : others,
    spec,
    "metadata.annotations",
    errors,
  );
  if (errors.list.length) throw invalid({ kind: "Binding" }, "", errors.list);
}

export const binding: Subresource<core.Binding> = {
  kind: info,
  async create(registry, resource, context, target, object) {
    const node: string = object.target?.name ?? "";
    if (object.target?.kind && object.target.kind !== "Node")
      throw invalid({ kind: "Binding" }, target.name, [
        {
          reason: "FieldValueNotSupported",
          field: "target.kind",
          message: `Unsupported value: ${JSON.stringify(object.target.kind)}: supported values: "Node", "<empty>"`,
        },
      ]);
    if (!node)
      throw invalid({ kind: "Binding" }, target.name, [
        { reason: "FieldValueRequired", field: "target.name", message: "Required value" },
      ]);
    const errors = new ErrorList();
    if (registry.gates.has("BindingNodeNameValidated"))
      errors.invalidEach("target.name", node, dns1123Subdomain(node));
    const { name, annotations = {} } = object.metadata;
    const copiesLabels = registry.gates.enabled("PodTopologyLabelsAdmission");
    const labels = (copiesLabels && object.metadata.labels) || {};
    validateLabels(labels, "metadata.labels", errors);
    validateAnnotations(annotations, "metadata.annotations", errors);
    if (errors.list.length)
      throw invalid(
        { kind: "Binding" },
        target.name,
        withVersionWording("Binding", errors.list, registry.gates),
      );
    if (name && name !== target.name)
      throw badRequest("name in URL does not match name in Binding object");
    const nodes = registry.resources.mustFind("", "v1", "nodes").watchCache;
    const topology = copiesLabels ? topologyLabels(nodes.get(node)?.object) : {};
    const bindingConflict = (why: string) =>
      conflict({ resource: "pods/binding" }, target.name, why);
    const { entry } = await update(
      registry,
      resource,
      context,
      target.namespace,
      target.name,
      (current) => {
        const pod = current as core.Pod;
        checkPreconditions("bind", { ...target, resource, context }, object.metadata, pod.metadata);
        if (pod.spec?.nodeName)
          throw bindingConflict(
            `pod ${target.name} is already assigned to node ${JSON.stringify(pod.spec.nodeName)}`,
          );
        if (pod.spec?.schedulingGates?.length)
          throw bindingConflict(`pod ${target.name} has non-empty .spec.schedulingGates`);
        // Share the other fields with the stored pod, so that comparisons can skip them.
        const next = {
          ...pod,
          metadata: { ...pod.metadata },
          spec: { ...pod.spec, nodeName: node } as core.PodSpec,
        };
        next.metadata.annotations = { ...next.metadata.annotations, ...annotations };
        if (object.metadata.annotations) checkPodAnnotations(next, pod, registry.gates);
        next.metadata.labels = { ...next.metadata.labels, ...labels, ...topology };
        for (const field of ["annotations", "labels"] as const)
          if (Object.keys(next.metadata[field] ?? {}).length === 0) delete next.metadata[field];
        // Go encodes an unset time as null.
        const scheduled: object = {
          type: "PodScheduled",
          status: "True",
          lastProbeTime: null,
          lastTransitionTime: timestamp(registry.now()),
        };
        next.status = {
          ...next.status,
          conditions: withPodCondition(next.status?.conditions, scheduled as core.PodCondition),
        };
        // A bound pod needs no nominated node.
        if (registry.gates.enabled("ClearingNominatedNodeNameAfterBinding"))
          delete next.status.nominatedNodeName;
        return next;
      },
      // As upstream, a binding leaves the pod's managedFields unchanged.
      { subresource: "binding", prepare: () => {}, skipManagedFields: true },
    );
    return successStatus(201, undefined, successMeta(entry, registry.gates));
  },
};
