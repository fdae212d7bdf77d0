// Validation shared by the kinds of storage.k8s.io.

import { Buffer } from "../../../platform/buffer.ts";
import { dns1123Subdomain, qualifiedName } from "../../names.ts";
import type { Errors } from "../../validation/errors.ts";

/** Validates the name of a CSI driver. */
export function validateDriverName(given: string | undefined, field: string, errors: Errors): void {
  const name = given ?? "";
  if (!name) errors.required(field);
  if (!name && errors.gates.has("EmptyDriverNameOnlyRequired")) return;
  if (name.length > 63) errors.tooLong(field, 63);
  errors.invalidEach(field, name, dns1123Subdomain(name.toLowerCase()));
}

/** A provisioner is a CSI driver, or a plugin such as "kubernetes.io/no-provisioner". */
export function validateProvisioner(name: string | undefined, field: string, errors: Errors): void {
  if (!name) errors.required(field);
  else errors.invalidEach(field, name, qualifiedName(name.toLowerCase()));
}

export function validateParameters(
  map: Record<string, string> | undefined,
  errors: Errors,
  isRequired = false,
): void {
  const all = Object.entries(map ?? {});
  if (all.length > 512) return errors.tooLong("parameters", 512);
  for (const [key] of all)
    if (key === "") errors.invalid("parameters", key, "field can not be empty.");
  if (all.reduce((sum, [key, value]) => sum + Buffer.byteLength(key + value), 0) > 256 * 1024)
    errors.tooLong("parameters", 256 * 1024);
  if (isRequired && all.length === 0)
    errors.required("parameters", "must contain at least one key/value pair");
}
