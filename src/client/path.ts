// Where a resource lives in the REST API
// (https://kubernetes.io/docs/reference/using-api/api-concepts/).
import { notFound } from "../api/status.ts";
import type { LogRequest, PatchType, Target, WatchOptions, WriteOptions } from "./transport.ts";

export const patchContentTypes: Readonly<Record<PatchType, string>> = {
  json: "application/json-patch+json",
  merge: "application/merge-patch+json",
  strategic: "application/strategic-merge-patch+json",
  apply: "application/apply-patch+yaml",
};

const changesPath = (name = ""): boolean => /\/|^\.\.?$/.test(name);

/**
 * Returns a target's URL path, such as "/apis/apps/v1/namespaces/default/deployments/web/status".
 * @throws StatusError NotFound for ".", ".." or a name with a slash, which no object has. API
 *   servers decode %2F before routing, so the namespace "a/pods" would be all pods of the namespace
 *   a. URLs drop dot segments, so the pod ".." would be its namespace.
 */
export function pathOf(target: Target): string {
  if (changesPath(target.namespace))
    throw notFound({ group: "", resource: "namespaces" }, target.namespace!);
  if (changesPath(target.name)) throw notFound(target, target.name!);
  let path =
    target.group === "" ? `/api/${target.version}` : `/apis/${target.group}/${target.version}`;
  if (target.namespace) path += `/namespaces/${encodeURIComponent(target.namespace)}`;
  path += `/${target.resource}`;
  if (target.name) path += `/${encodeURIComponent(target.name)}`;
  if (target.subresource) path += `/${target.subresource}`;
  return path;
}

export const logTarget = ({ namespace, pod }: LogRequest): Target => ({
  group: "",
  version: "v1",
  resource: "pods",
  namespace,
  name: pod,
  subresource: "log",
});

/** A query string with its "?", or "" when nothing is set. */
export function queryOf(values: Record<string, string | number | boolean | undefined>): string {
  const query = new URLSearchParams();
  for (const [k, v] of Object.entries(values))
    if (v !== undefined && v !== "" && v !== false) query.set(k, String(v));
  const text = query.toString();
  return text && `?${text}`;
}

export function writeQuery(options?: WriteOptions): string {
  if (!options) return "";
  const { fieldManager, force, fieldValidation, dryRun } = options;
  return queryOf({ fieldManager, force, fieldValidation, dryRun: dryRun ? "All" : undefined });
}

export function watchQuery(query: Omit<WatchOptions, "opened">): string {
  // Unlike the other parameters, it means something else when it is absent than when it is false.
  const sendInitialEvents = query.resourceVersionMatch
    ? query.sendInitialEvents?.toString()
    : query.sendInitialEvents;
  return queryOf({ watch: "true", ...query, sendInitialEvents });
}
