// Decides whether a path serves a verb, from what discovery publishes. Every transport passes here,
// so no handler can be reached with a permission for another verb or scope.

import { subresourceOf } from "../../api/discovery/discovery.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { badRequest, methodNotAllowed, notFound, StatusError } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";

/** Builds upstream's 404 error for an unknown URL path. */
export function unknownPath(): StatusError {
  const error = notFound({ resource: "" }, "");
  error.status.message = "the server could not find the requested resource";
  error.message = error.status.message;
  error.status.details = {};
  return error;
}

function unsupportedVerb({ definition, group, plural, verbs }: Kind, verb: string): StatusError {
  // A watch shares its route with the list, so upstream's handler refuses it, and not its router.
  const reachesHandler = definition
    ? verb !== ""
    : verb === "watch" && verbs.includes("list") && !verbs.includes(verb);
  if (!reachesHandler) return methodNotAllowed();
  return new StatusError({
    ...methodNotAllowed().status,
    message: `${verb} is not supported on resources of kind "${group ? `${plural}.${group}` : plural}"`,
    details: { ...(group && { group }), kind: plural },
  });
}

/**
 * A cluster-scoped kind has no path in a namespace, because a Role there could then grant access to
 * it. Only readable kinds have paths with a name.
 */
function hasPath({ namespaced, verbs }: Kind, { namespace, name }: Target): boolean {
  if (name !== undefined && !verbs.includes("get")) return false;
  return namespaced ? namespace !== undefined || name === undefined : namespace === undefined;
}

function checkSubresource(info: Kind, verb: string, target: Target, subresource: string): void {
  const { name } = target;
  if (name === undefined) throw unknownPath();
  if (!info.subresources.includes(subresource))
    throw info.definition ? notFound(target, name) : unknownPath();
  if (verb === "watch" && !info.definition) throw unknownPath();
  // A proxy also forwards OPTIONS, which has no verb.
  if (verb === "" && subresource === "proxy") return;
  if (!subresourceOf(info, subresource).verbs.includes(verb)) throw unsupportedVerb(info, verb);
}

/** Whether a verb can address one object, a collection in its scope, or all namespaces. */
function fitsTarget(
  { namespaced, definition }: Kind,
  verb: string,
  { namespace, name }: Target,
): boolean {
  if (verb === "list" || verb === "watch") return true;
  if (namespaced && namespace === undefined) return false;
  // Upstream also creates a custom resource at its own path.
  if (verb === "create" && definition) return true;
  return verb === "create" || verb === "deletecollection" ? !name : name !== undefined;
}

/**
 * Throws 404 if there is no such path, 405 if it does not serve the verb, and 400 if the verb
 * needs a namespace and that is empty.
 * @param info the kind that the target names, if there is one
 */
export function checkServed(info: Kind | undefined, verb: string, target: Target): void {
  if (!info || !hasPath(info, target)) throw unknownPath();
  const isRead = verb === "list" || verb === "watch";
  if (info.definition && info.namespaced && !target.namespace && !isRead) throw unknownPath();
  if (target.subresource) checkSubresource(info, verb, target, target.subresource);
  else if (!info.verbs.includes(verb) || !fitsTarget(info, verb, target))
    throw unsupportedVerb(info, verb);
  // As in /namespaces//secrets, from an unset variable. Only a read may take it for all namespaces.
  if (target.namespace === "" && !isRead) throw badRequest("Namespace parameter required.");
}
