// From 1.37 on, some rules are enforced by upstream's declarative validation (KEP-5073) in place of
// its handwritten code. They refuse the same objects, but their errors have standard texts and are
// listed last.
import type { FeatureGates } from "../features/gates.ts";
import type { FieldError } from "../status.ts";
import { IMMUTABLE } from "./errors.ts";

/**
 * Returns the declarative validation message that replaces an error's message, or undefined if the
 * rule does not apply to the error.
 */
type Rule = (error: FieldError) => string | undefined;

const required: Rule = ({ reason }) =>
  reason === "FieldValueRequired" ? "Required value" : undefined;
const immutable: Rule = ({ message }) =>
  message.endsWith(IMMUTABLE) ? `Invalid value: null: ${IMMUTABLE}` : undefined;
const minimum: Rule = ({ message }) =>
  /must be greater than or equal to \d+$/.test(message) ? message : undefined;

const role = { "rules[].verbs": [required] };
const binding = { "roleRef.name": [required], "subjects[].name": [required] };

/**
 * The rules that upstream validates declaratively, keyed by kind and field path. "[]" matches any
 * list index.
 */
const declarativeRules: Readonly<Record<string, Readonly<Record<string, readonly Rule[]>>>> = {
  ClusterRole: role,
  ClusterRoleBinding: binding,
  CronJob: { "spec.schedule": [required] },
  EndpointSlice: { addressType: [required, immutable], "endpoints[].addresses": [required] },
  IPAddress: {
    "spec.parentRef": [required, immutable],
    "spec.parentRef.resource": [required],
    "spec.parentRef.name": [required],
  },
  IngressClass: { "spec.parameters.kind": [required], "spec.parameters.name": [required] },
  NetworkPolicy: {
    "spec.ingress[].from[].ipBlock.cidr": [required],
    "spec.egress[].to[].ipBlock.cidr": [required],
  },
  PriorityLevelConfiguration: {
    "spec.type": [required],
    "spec.limited": [required],
    "spec.limited.limitResponse.type": [required],
    "spec.limited.limitResponse.queuing": [required],
  },
  ReplicationController: { "spec.replicas": [minimum], "spec.minReadySeconds": [minimum] },
  Role: role,
  RoleBinding: binding,
  RuntimeClass: { handler: [required, immutable] },
  StorageClass: {
    provisioner: [required, immutable],
    parameters: [immutable],
    reclaimPolicy: [immutable],
    volumeBindingMode: [immutable],
  },
  ValidatingAdmissionPolicyBinding: {
    "spec.policyName": [required],
    "spec.validationActions": [required],
  },
  VolumeAttachment: { spec: [immutable], "spec.attacher": [required] },
};

/**
 * Rewords and reorders a built-in kind's errors to match declarative validation, if the cluster's
 * version and gates enable it.
 */
export function toDeclarativeErrors(
  kind: string,
  errors: readonly FieldError[],
  gates: FeatureGates,
): readonly FieldError[] {
  const fields = declarativeRules[kind];
  if (!fields || !gates.has("DeclarativeValidation") || !gates.enabled("DeclarativeValidationBeta"))
    return errors;
  const handwritten: FieldError[] = [];
  const declared: FieldError[] = [];
  for (const error of errors) {
    const message = fields[error.field.replace(/\[\d+\]/g, "[]")]
      ?.map((rule) => rule(error))
      .find(Boolean);
    if (message) declared.push({ ...error, message });
    else handwritten.push(error);
  }
  return [...handwritten, ...declared];
}
