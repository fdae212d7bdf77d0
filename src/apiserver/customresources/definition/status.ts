// Computes a CRD's accepted names and conditions. No I/O.
import { deepEqual } from "../../../api/equal.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionCondition,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionStatus,
} from "../../../api/gen/apiextensions/v1.ts";
import { condition } from "../../../api/rules/conditions.ts";
import { ErrorList } from "../../../api/validation/errors.ts";
import { hasCertificates } from "../../webhooks/address.ts";
import { checkStructural } from "../schema/structural.ts";
import { type Approval, approvalOf } from "./approval.ts";
import { acceptNames } from "./names.ts";
import { isStructural } from "./schema.ts";

type ConditionUpdate = Omit<CustomResourceDefinitionCondition, "lastTransitionTime">;

/** Sets a condition. Its lastTransitionTime changes only with its status. */
export function withCondition(
  conditions: readonly CustomResourceDefinitionCondition[],
  update: ConditionUpdate,
  now: string,
): CustomResourceDefinitionCondition[] {
  const before = conditions.find((c) => c.type === update.type);
  const lastTransitionTime =
    before?.status === update.status ? (before.lastTransitionTime ?? now) : now;
  // Keep Go's field order.
  const { type, status, ...why } = update;
  const next = { type, status, lastTransitionTime, ...why };
  return before ? conditions.map((c) => (c === before ? next : c)) : [...conditions, next];
}

export const isCrdConditionTrue = (definition: CustomResourceDefinition, type: string): boolean =>
  condition({ status: { conditions: definition.status?.conditions ?? [] } }, type)?.status ===
  "True";

const hasCondition = (
  conditions: readonly CustomResourceDefinitionCondition[],
  update: ConditionUpdate,
) =>
  conditions.some(
    (c) =>
      c.type === update.type &&
      c.status === update.status &&
      c.reason === update.reason &&
      c.message === update.message,
  );

/**
 * A CRD's desired status. Returns the existing object if nothing changes.
 * @param group all CRDs of its group, including itself
 * @param now RFC 3339
 */
export function statusOf(
  definition: CustomResourceDefinition,
  group: readonly CustomResourceDefinition[],
  now: string,
): CustomResourceDefinitionStatus {
  const { status = {} } = definition;
  const { accepted, conflict } = acceptNames(definition, group);
  let conditions = status.conditions ?? [];
  const setCondition = (update: ConditionUpdate) => {
    if (!hasCondition(conditions, update)) conditions = withCondition(conditions, update, now);
  };
  if (conflict) setCondition({ type: "NamesAccepted", status: "False", ...conflict });
  else
    setCondition({
      type: "NamesAccepted",
      status: "True",
      reason: "NoConflicts",
      message: "no conflicts found",
    });
  if (!isCrdConditionTrue(definition, "Established"))
    setCondition({
      type: "Established",
      ...establishedCondition(definition.spec, conflict !== undefined),
    });
  const violations = nonStructuralMessage(definition.spec);
  if (violations !== "")
    setCondition({
      type: "NonStructuralSchema",
      status: "True",
      reason: "Violations",
      message: violations,
    });
  else if (conditions.some((c) => c.type === "NonStructuralSchema"))
    conditions = conditions.filter((c) => c.type !== "NonStructuralSchema");
  const approval = approvalOf(definition.spec.group, definition.metadata.annotations);
  if (approval) setCondition(approvalCondition(approval));
  if (deepEqual(accepted, status.acceptedNames) && conditions === status.conditions) return status;
  return { ...status, conditions, acceptedNames: accepted };
}

function establishedCondition(
  { conversion }: CustomResourceDefinitionSpec,
  hasConflict: boolean,
): Omit<ConditionUpdate, "type"> {
  const { caBundle } = conversion?.webhook?.clientConfig ?? {};
  if (hasConflict)
    return { status: "False", reason: "NotAccepted", message: "not all names are accepted" };
  if (caBundle && !hasCertificates(caBundle))
    return {
      status: "False",
      reason: "InvalidCABundle",
      message: "The conversion webhook CABundle is invalid",
    };
  return {
    status: "True",
    reason: "InitialNamesAccepted",
    message: "the initial names have been accepted",
  };
}

const approvalCondition = ({ state, message }: Approval): ConditionUpdate => ({
  type: "KubernetesAPIApprovalPolicyConformant",
  status: state === "Approved" ? "True" : "False",
  reason: `${state}Annotation`,
  message,
});

/** The message of the NonStructuralSchema condition. */
function nonStructuralMessage({
  preserveUnknownFields,
  versions,
}: CustomResourceDefinitionSpec): string {
  const errors = new ErrorList();
  if (preserveUnknownFields) errors.invalid("spec.preserveUnknownFields", true, "must be false");
  for (const [i, { schema }] of versions.entries())
    if (schema?.openAPIV3Schema && !isStructural(schema.openAPIV3Schema))
      checkStructural(schema.openAPIV3Schema, errors, `spec.versions[${i}].schema.openAPIV3Schema`);
  const texts = [...new Set(errors.list.map(({ field, message }) => `${field}: ${message}`))];
  return texts.length > 1 ? `[${texts.join(", ")}]` : (texts[0] ?? "");
}
