// The clusterTrustBundle and podCertificate sources of projected volumes.
import type * as core from "../gen/core/v1.ts";
import { asGoStruct, type Errors } from "./errors.ts";
import { validateLabelSelector } from "./meta.ts";
import {
  expirationRange,
  trustBundleNameErrors,
  validateSignerName,
  validateUserAnnotations,
} from "./signers.ts";

/**
 * Validates a file path in the projected volume, and records it so that duplicate paths are
 * detected.
 */
type AddPath = (path: string, field: string) => void;

export function validateTrustBundleProjection(
  source: core.ClusterTrustBundleProjection,
  field: string,
  errors: Errors,
  addPath: AddPath,
): void {
  const { name, signerName: signer, labelSelector: selector, path = "" } = source;
  if (name !== undefined && signer !== undefined) {
    const badValue = {
      ...asGoStruct(source, ["name", "signerName", "labelSelector", "optional"]),
      Path: path,
    };
    errors.invalid(field, badValue, "only one of name and signerName may be used");
  } else if (name !== undefined) {
    if (!name) errors.required(`${field}.name`, "must be a valid object name");
    for (const why of trustBundleNameErrors(name, name.split(":").slice(0, -1).join("/")))
      errors.invalid(`${field}.name`, name, `not a valid clustertrustbundlename: ${why}`);
    if (selector)
      errors.invalid(
        `${field}.labelSelector`,
        selector,
        "labelSelector must be unset if name is specified",
      );
  } else if (signer !== undefined) {
    if (!signer) errors.required(`${field}.signerName`, "must be a valid signer name");
    validateSignerName(signer, `${field}.signerName`, errors);
    validateLabelSelector(selector, `${field}.labelSelector`, errors);
  } else errors.required(field, "either name or signerName must be specified");
  if (!path) errors.required(`${field}.path`);
  addPath(path, `${field}.path`);
}

const keyTypes = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];
const pathFields = ["credentialBundlePath", "keyPath", "certificateChainPath"] as const;

export function validatePodCertificateProjection(
  source: core.PodCertificateProjection,
  field: string,
  errors: Errors,
  addPath: AddPath,
): void {
  const { keyType = "", maxExpirationSeconds: seconds } = source;
  validateSignerName(source.signerName, `${field}.signerName`, errors);
  validateUserAnnotations(source.userAnnotations, `${field}.userAnnotations`, errors);
  if (!keyTypes.includes(keyType)) errors.notSupported(`${field}.keyType`, keyType, keyTypes, true);
  const { min, max } = expirationRange(source.signerName);
  if (seconds !== undefined && (seconds < min || seconds > max)) {
    const bound = seconds < min ? `>= ${min}` : `<= ${max}`;
    errors.invalid(
      `${field}.maxExpirationSeconds`,
      seconds,
      `if provided, maxExpirationSeconds must be ${bound}`,
    );
  }
  const given = pathFields.filter((name) => source[name]);
  for (const name of given) addPath(source[name]!, `${field}.${name}`);
  if (given.length === 0)
    errors.required(
      field,
      "specify at least one of credentialBundlePath, keyPath, and certificateChainPath",
    );
}
