// Validates signer names, ClusterTrustBundle names and pod certificate settings
// (pkg/apis/core/validation/names.go).

import { Buffer } from "../../platform/buffer.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../names.ts";
import type { Errors } from "./errors.ts";
import { MAX_ANNOTATIONS_BYTES } from "./meta.ts";

const MAX_DOMAIN = 253;
/** Long enough for a signer name of the form "<domain>/<namespace>.<name>". */
const MAX_SIGNER_NAME = 571;

export function validateSignerName(name: string | undefined, field: string, errors: Errors): void {
  if (!name) return errors.required(field);
  const [domain = "", path, extra] = name.split("/");
  if (path === undefined || extra !== undefined)
    return errors.invalid(
      field,
      name,
      "must be a fully qualified domain and path of the form 'example.com/signer-name'",
    );
  const firstInvalid = (segment: string, check: (label: string) => string[]) => {
    const label = segment.split(".").find((l) => check(l).length > 0);
    if (label !== undefined)
      for (const why of check(label))
        errors.invalid(field, segment, `validating label ${JSON.stringify(label)}: ${why}`);
  };
  if (domain.length > MAX_DOMAIN) errors.tooLong(field, MAX_DOMAIN);
  firstInvalid(domain, dns1123Label);
  if (!domain.includes("."))
    errors.invalid(
      field,
      domain,
      "should be a domain with at least two segments separated by dots",
    );
  firstInvalid(path, dns1123Subdomain);
  if (name.length > MAX_SIGNER_NAME) errors.tooLong(field, MAX_SIGNER_NAME);
}

/**
 * Returns the required name prefix of a signer's ClusterTrustBundles: "example.com:foo:" for
 * "example.com/foo".
 */
export const trustBundlePrefix = (signer: string): string => `${signer.replaceAll("/", ":")}:`;

/** Validates a ClusterTrustBundle's name. `signer` is its signerName, or "" if it has no signer. */
export function trustBundleNameErrors(name: string, signer: string): string[] {
  if (!signer)
    return name.includes(":")
      ? ['ClusterTrustBundle without signer name must not have ":" in its name']
      : dns1123Subdomain(name);
  const prefix = trustBundlePrefix(signer);
  if (!name.startsWith(prefix))
    return [`ClusterTrustBundle for signerName ${signer} must be named with prefix ${prefix}`];
  return dns1123Subdomain(name.slice(prefix.length));
}

/** The range of a pod certificate's maxExpirationSeconds. */
export const expirationRange = (signer = ""): { min: number; max: number } => ({
  min: 3600,
  max: /^([^/]*\.)?kubernetes\.io(\/|$)/.test(signer) ? 86_400 : 91 * 86_400,
});

/** Validates the annotations that a pod passes to the signer of its certificate. */
export function validateUserAnnotations(
  map: Readonly<Record<string, string>> | undefined,
  field: string,
  errors: Errors,
): void {
  let bytes = 0;
  for (const [given, value] of Object.entries(map ?? {})) {
    const key = given.toLowerCase();
    const problems = qualifiedName(key);
    if (!key) errors.required(field);
    else if (problems.length > 0) errors.invalidEach(field, key, problems);
    else if (!key.includes("/"))
      errors.invalid(field, key, 'must be a domain-prefixed key (such as "acme.io/foo")');
    bytes += Buffer.byteLength(given) + Buffer.byteLength(value);
  }
  if (bytes > MAX_ANNOTATIONS_BYTES) errors.tooLong(field, MAX_ANNOTATIONS_BYTES);
}
