// Validates references to pod fields (the downward API), ConfigMaps and Secrets.
import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain, qualifiedName } from "../names.ts";
import { canonicalQuantity, compareQuantity } from "../quantity.ts";
import { validateDataKey } from "./data.ts";
import type { Errors } from "./errors.ts";

const names = ["metadata.name", "metadata.namespace", "metadata.uid"];
/** The fields that an environment variable can reference. */
const envFieldPaths = [
  ...names,
  "spec.nodeName",
  "spec.serviceAccountName",
  "status.hostIP",
  "status.hostIPs",
  "status.podIP",
  "status.podIPs",
];
/** The fields that a downwardAPI volume can reference. */
const volumeFieldPaths = [...names, "metadata.annotations", "metadata.labels"];
const MAP_ENTRY_PATH = /^metadata\.(annotations|labels)\['(.*)'\]$/s;
/**
 * Pod field labels that upstream recognizes but the downward API does not support. They get a
 * NotSupported error instead of Invalid.
 */
const unsupported = ["spec.restartPolicy", "spec.schedulerName", "status.phase"];
const resourceFieldPaths = ["cpu", "memory", "ephemeral-storage"].flatMap((name) => [
  `limits.${name}`,
  `requests.${name}`,
]);

export function validateFieldRef(
  ref: core.ObjectFieldSelector,
  field: string,
  errors: Errors,
  isVolume = false,
): void {
  const { apiVersion = "v1", fieldPath: given = "" } = ref;
  if (!given) return errors.required(`${field}.fieldPath`);
  if (apiVersion !== "v1")
    return errors.invalid(
      `${field}.fieldPath`,
      given,
      `error converting fieldPath: unsupported pod version: ${apiVersion}`,
    );
  const [, map, key] = MAP_ENTRY_PATH.exec(given) ?? [];
  if (key !== undefined)
    return errors.invalidEach(
      field,
      key,
      qualifiedName(map === "annotations" ? key.toLowerCase() : key),
    );
  const path = given === "spec.host" ? "spec.nodeName" : given;
  if ((isVolume ? volumeFieldPaths : envFieldPaths).includes(path)) return;
  if ([...volumeFieldPaths, ...envFieldPaths, ...unsupported].includes(path))
    errors.notSupported(`${field}.fieldPath`, path, isVolume ? volumeFieldPaths : envFieldPaths);
  else
    errors.invalid(
      `${field}.fieldPath`,
      path,
      `error converting fieldPath: field label not supported: ${path}`,
    );
}

/** Validates a reference to a key of a ConfigMap or a Secret. */
export function validateKeyRef(
  ref: core.ConfigMapKeySelector | core.SecretKeySelector,
  field: string,
  errors: Errors,
): void {
  const { name = "", key } = ref;
  errors.invalidEach(`${field}.name`, name, dns1123Subdomain(name));
  if (key) validateDataKey(key, `${field}.key`, errors);
  else errors.required(`${field}.key`);
}

/** Validates envFrom, which turns all keys of ConfigMaps and Secrets into variables. */
export function validateEnvFrom(
  list: readonly core.EnvFromSource[] | undefined,
  field: string,
  errors: Errors,
): void {
  (list ?? []).forEach((e, i) => {
    if (e.prefix && !isEnvVarName(e.prefix))
      errors.invalid(`${field}[${i}].prefix`, e.prefix, INVALID_ENV_VAR_NAME_MESSAGE);
    const sources = (["configMapRef", "secretRef"] as const).filter((key) => e[key]);
    for (const key of sources) {
      const name = e[key]!.name;
      const at = `${field}[${i}].${key}.name`;
      // The name is validated as a prefix, so it may end in a dash.
      if (name) errors.invalidEach(at, name, dns1123Subdomain(name.replace(/.-$/s, "a")));
      else errors.required(at);
    }
    if (sources.length === 0)
      errors.invalid(field, "", "must specify one of: `configMapRef` or `secretRef`");
    if (sources.length > 1)
      errors.invalid(field, "", "may not have more than one field specified at a time");
  });
}

export const isEnvVarName = (name: string): boolean => /^[\x20-\x3c\x3e-\x7e]+$/.test(name);
export const INVALID_ENV_VAR_NAME_MESSAGE =
  "a valid environment variable name must consist only of printable ASCII characters other than '='";

const BYTE_DIVISORS = "1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei";

/** Validates the divisor for the resource. */
function validateDivisor(
  { resource, divisor: unit = "0" }: core.ResourceFieldSelector,
  field: string,
  errors: Errors,
): void {
  if (compareQuantity(unit, "0") === 0) return;
  const name = resource.replace(/^(limits|requests)\./, "");
  const units = name === "cpu" ? "1m and 1" : BYTE_DIVISORS;
  if (units.split(/, | and /).includes(canonicalQuantity(unit))) return;
  const what =
    name === "ephemeral-storage"
      ? "local ephemeral storage"
      : name.startsWith("hugepages-")
        ? "hugepages"
        : name;
  errors.invalid(
    `${field}.divisor`,
    resource,
    `only divisor's values ${units} are supported with the ${what} resource`,
  );
}

/** @param isVolume the reference is in a volume, so it requires containerName */
export function validateResourceFieldRef(
  ref: core.ResourceFieldSelector,
  field: string,
  errors: Errors,
  isVolume = false,
): void {
  const isAmount =
    resourceFieldPaths.includes(ref.resource) ||
    /^(limits|requests)\.hugepages-/.test(ref.resource);
  if (isVolume && !ref.containerName) errors.required(`${field}.containerName`);
  else if (!ref.resource) errors.required(`${field}.resource`);
  else if (!isAmount) errors.notSupported(`${field}.resource`, ref.resource, resourceFieldPaths);
  if (isAmount) validateDivisor(ref, field, errors);
}
