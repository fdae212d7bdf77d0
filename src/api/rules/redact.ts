// Redacts Secrets for output that RBAC does not protect, such as a terminal or a CI artifact.
import type * as core from "../gen/core/v1.ts";

type Values = Readonly<Record<string, string>> | undefined;

/** Gives the text for one value. `valueIn` reads that value from any version of the Secret. */
export type Placeholder = (valueIn: (secret: core.Secret) => string | undefined) => string;

/**
 * A Secret with the keys of its data and annotations, but not their values. kubectl, kapp,
 * OpenShift and others copy the data into annotations, in encodings of their own, so no annotation
 * is known to be safe.
 */
export function redactSecret(secret: core.Secret, placeholder: Placeholder): core.Secret {
  const redact = (field: (secret: core.Secret) => Values): Values => {
    const values = field(secret);
    return (
      values &&
      Object.fromEntries(
        Object.keys(values).map((key) => [key, placeholder((version) => field(version)?.[key])]),
      )
    );
  };
  return {
    ...secret,
    metadata: { ...secret.metadata, annotations: redact(({ metadata }) => metadata.annotations) },
    data: redact(({ data }) => data),
  };
}
