import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain } from "../names.ts";
import type { ErrorList, Errors } from "./errors.ts";

/** Validates a relative path, which must stay inside its volume. */
export function validateRelativePath(path: string, field: string, errors: ErrorList): void {
  if (path.startsWith("/")) errors.invalid(field, path, "must be a relative path");
  if (path.includes("..") && path.split("/").includes(".."))
    errors.invalid(field, path, "must not contain '..'");
}

/** Every container of a pod with its field path, in the order in which upstream visits them. */
export const containersWithPaths = (
  spec: core.PodSpec,
  field: string,
): [container: core.Container, field: string][] =>
  (["initContainers", "containers", "ephemeralContainers"] as const).flatMap((list) =>
    (spec[list] ?? []).map((container, i): [core.Container, string] => [
      container as core.Container,
      `${field}.${list}[${i}]`,
    ]),
  );

const HTTP_PATH = "[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+";
const httpPath = new RegExp(`^${HTTP_PATH}$`);

/** Validates a domain-prefixed path, such as the controller name "acme.io/foo". */
export function validateDomainPrefixedPath(
  name: string | undefined,
  field: string,
  errors: Errors,
): void {
  if (!name) return errors.required(field);
  const [host, path] = name.split(/\/(.*)/s);
  if (!host || !path)
    return errors.invalid(field, name, 'must be a domain-prefixed path (such as "acme.io/foo")');
  errors.invalidEach(field, host, dns1123Subdomain(host));
  if (!httpPath.test(path))
    errors.invalid(field, path, `Invalid path (regex used for validation is '${HTTP_PATH}')`);
}
