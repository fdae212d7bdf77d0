// Validates ephemeral containers.
import type * as core from "../gen/core/v1.ts";
import { type ContainerContext, validateContainer } from "./container.ts";
import type { Errors } from "./errors.ts";

/** Container fields that ephemeral containers may not set. */
const forbidden = [
  "ports",
  "resources",
  "resizePolicy",
  "restartPolicy",
  "restartPolicyRules",
  "livenessProbe",
  "readinessProbe",
  "startupProbe",
  "lifecycle",
] as const;

/** Empty resources count as unset, but an empty hook or probe does not. */
const isEmpty = (key: string, value: unknown) =>
  value === undefined || (key === "resources" && Object.keys(value as object).length === 0);

/** @param context has the names of all other containers */
export function validateEphemeralContainers(
  list: readonly core.EphemeralContainer[] | undefined,
  field: string,
  context: ContainerContext,
  errors: Errors,
): void {
  const others = new Set(context.names);
  (list ?? []).forEach((c, i) => {
    const at = `${field}[${i}]`;
    validateContainer(c as core.Container, at, context, errors);
    if (c.image && c.image !== c.image.trim())
      errors.invalid(`${at}.image`, c.image, "must not have leading or trailing whitespace");
    if (c.targetContainerName && !others.has(c.targetContainerName))
      errors.notFound(`${at}.targetContainerName`, c.targetContainerName);
    for (const key of forbidden.filter((name) => !isEmpty(name, c[name]))) {
      errors.forbidden(`${at}.${key}`, "cannot be set for an Ephemeral Container");
      if (key !== "ports") errors.skip(`${at}.${key}`);
    }
    (c.volumeMounts ?? []).forEach((m, j) => {
      for (const key of ["subPath", "subPathExpr"] as const)
        if (m[key])
          errors.forbidden(
            `${at}.volumeMounts[${j}].${key}`,
            "cannot be set for an Ephemeral Container",
          );
    });
  });
}
