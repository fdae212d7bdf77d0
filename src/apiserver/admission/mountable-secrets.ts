// Limits a pod to the Secrets that its ServiceAccount lists, if the ServiceAccount has the
// enforce-mountable-secrets annotation (plugin/pkg/admission/serviceaccount,
// limitSecretReferences).
import type * as core from "../../api/gen/core/v1.ts";
import { ENFORCE_MOUNTABLE_SECRETS } from "../../api/kinds/core/service-account.ts";
import { isTrue } from "../../api/options/switch.ts";

interface SecretReference {
  /** Describes the referring part of the pod in an error message. */
  readonly referrer: string;
  readonly name: string | undefined;
}

const containerTypes = [
  ["initContainers", "init container"],
  ["containers", "container"],
  ["ephemeralContainers", "ephemeral container"],
] as const;

/** As upstream, this leaves out projected volumes and the credentials of volume plugins. */
function* secretReferences(spec: Partial<core.PodSpec>): Generator<SecretReference> {
  for (const { secret } of spec.volumes ?? [])
    if (secret) yield { referrer: "volume with", name: secret.secretName };
  for (const [field, type] of containerTypes)
    for (const container of spec[field] ?? []) {
      for (const { name, valueFrom } of container.env ?? [])
        if (valueFrom?.secretKeyRef)
          yield {
            referrer: `${type} ${container.name} with envVar ${name} referencing`,
            name: valueFrom.secretKeyRef.name,
          };
      for (const { secretRef } of container.envFrom ?? [])
        if (secretRef)
          yield {
            referrer: `${type} ${container.name} with envFrom referencing`,
            name: secretRef.name,
          };
    }
}

/**
 * Describes the first reference to a Secret that the ServiceAccount does not allow, if there is
 * one.
 */
export function mountableSecretsViolation(
  spec: Partial<core.PodSpec>,
  account: core.ServiceAccount,
): string | undefined {
  if (!isTrue(account.metadata.annotations?.[ENFORCE_MOUNTABLE_SECRETS] ?? "")) return undefined;
  const notAllowed = `is not allowed because service account ${account.metadata.name} does not reference that`;
  const secrets = new Set(account.secrets?.map(({ name }) => name));
  for (const { referrer, name } of secretReferences(spec))
    if (!secrets.has(name))
      return `${referrer} secret.secretName="${name ?? ""}" ${notAllowed} secret`;
  const pullSecrets = new Set(account.imagePullSecrets?.map(({ name }) => name));
  for (const [i, { name }] of (spec.imagePullSecrets ?? []).entries())
    if (!pullSecrets.has(name))
      return `imagePullSecrets[${i}].name="${name ?? ""}" ${notAllowed} imagePullSecret`;
  return undefined;
}
