// Derives a request's RequestInfo, authorization attributes and metric labels from its method and
// URL.

import { decodeParameters } from "../../api/codec/query.ts";
import type { Mutable } from "../../api/equal.ts";
import { badRequest, StatusError } from "../../api/status.ts";
import type { Attributes, ResourceAttributes, UserInfo } from "../model/request.ts";
import { withSelectors } from "../model/selection.ts";
import type { Incoming } from "./incoming.ts";
import type { RequestLabels } from "./metrics.ts";
import {
  decodePath,
  decodeQuery,
  isLegacyWatchPath,
  type ResourcePath,
  resourcePath,
} from "./path.ts";
import { wantsWatch } from "./query.ts";
import type { RequestInfo } from "./request-state.ts";

const noQuery = new URLSearchParams();

/** HEAD is handled as a GET without a response body. */
export const isRead = (method: string): boolean => method === "GET" || method === "HEAD";

/** Returns 400 for a malformed URL. */
export function parseRequestInfo(incoming: Incoming): RequestInfo | StatusError {
  const { target: text } = incoming;
  const at = text.indexOf("?");
  const raw = at < 0 ? text : text.slice(0, at);
  const query = at < 0 ? noQuery : decodeQuery(text.slice(at + 1), incoming.method);
  const path = decoded(raw);
  if (path instanceof StatusError) return path;
  const target = path.startsWith("/api") ? targetOf(path, raw) : undefined;
  if (!target) return { path, query, target, watch: false, isLegacyWatch: false, verb: undefined };
  const isLegacyWatch = isLegacyWatchPath(path);
  const watch =
    isRead(incoming.method) && (isLegacyWatch || (wantsWatch(query) && target.name === undefined));
  const verb = resourceVerb(incoming.method, target, watch || isLegacyWatch);
  return { path, query, target, watch, isLegacyWatch, verb };
}

/** Caches the parsed paths of collections. Paths of single objects repeat too rarely. */
const collections = new Map<string, ResourcePath>();
const MAX_CACHED_PATHS = 1000;

function targetOf(path: string, raw: string): ResourcePath | undefined {
  const known = collections.get(path);
  if (known) return known;
  const target = resourcePath(path, raw);
  if (target && target.name === undefined) {
    if (collections.size >= MAX_CACHED_PATHS) collections.clear();
    collections.set(path, Object.freeze(target));
  }
  return target;
}

function decoded(raw: string): string | StatusError {
  try {
    return decodePath(raw);
  } catch (error) {
    return badRequest(`parse ${JSON.stringify(raw)}: ${(error as SyntaxError).message}`);
  }
}

const verbs: Readonly<Record<string, string>> = {
  GET: "get",
  HEAD: "get",
  POST: "create",
  PUT: "update",
  PATCH: "patch",
  DELETE: "delete",
};

/** The RBAC verb of a resource request, or undefined if the method has none. */
export function resourceVerb(
  method: string,
  { name }: ResourcePath,
  watch: boolean,
): string | undefined {
  if (watch) return "watch";
  if (name === undefined && isRead(method)) return "list";
  if (name === undefined && method === "DELETE") return "deletecollection";
  return Object.hasOwn(verbs, method) ? verbs[method] : undefined;
}

const verbsWithSelectors = new Set(["list", "watch", "deletecollection"]);

/** The authorization attributes of a request. The resource need not exist. */
export function attributesOf(requestInfo: RequestInfo, method: string, user: UserInfo): Attributes {
  const { path, query, target, verb = "" } = requestInfo;
  if (!target) return { user, verb: method.toLowerCase(), path };
  const { group, version, resource, subresource, namespace, name } = target;
  // A Namespace is authorized within its own namespace.
  const effectiveNamespace =
    namespace ?? (group === "" && resource === "namespaces" ? target.name : undefined);
  const attributes: Mutable<ResourceAttributes> = { group, version, resource };
  if (subresource) attributes.subresource = subresource;
  if (effectiveNamespace) attributes.namespace = effectiveNamespace;
  if (name) attributes.name = name;
  if (query.size === 0 || requestInfo.isLegacyWatch || !verbsWithSelectors.has(verb))
    return { user, verb, path, resource: attributes };
  const selectors = decodeParameters(query, ["fieldSelector", "labelSelector"]);
  return { user, verb, path, resource: withSelectors(attributes, verb, selectors) };
}

const methods = new Set([
  "GET",
  "HEAD",
  "POST",
  "PUT",
  "PATCH",
  "DELETE",
  "CONNECT",
  "OPTIONS",
  "TRACE",
]);

/**
 * The metric labels of a request. They contain no client-chosen values, which bounds their
 * cardinality.
 * @param requestInfo undefined if the URL is malformed or its resource is not served
 */
export function labelsOf(incoming: Incoming, requestInfo: RequestInfo | undefined): RequestLabels {
  const {
    group = "",
    version = "",
    resource = "",
    subresource = "",
    name,
    namespace,
  } = requestInfo?.target ?? {};
  return {
    verb: verbOf(incoming, requestInfo),
    group,
    version,
    resource,
    subresource,
    scope: scopeOf(resource, name !== undefined || incoming.method === "POST", namespace),
  };
}

/** Returns the value of the `dry_run` metric label. */
export function dryRunOf(requestInfo: RequestInfo | undefined): string {
  if (!requestInfo?.query.has("dryRun")) return "";
  return requestInfo.query.getAll("dryRun").every((value) => value === "All") ? "All" : "invalid";
}

const connectSubresources = new Set<string | undefined>([
  "log",
  "exec",
  "portforward",
  "attach",
  "proxy",
]);

function verbOf(incoming: Incoming, requestInfo: RequestInfo | undefined): string {
  const { method } = incoming;
  if (requestInfo?.watch) return "WATCH";
  if (
    connectSubresources.has(requestInfo?.target?.subresource) ||
    (incoming.state.longRunning && incoming.header("upgrade"))
  )
    return "CONNECT";
  if (!methods.has(method)) return "other";
  const collection = requestInfo?.target && requestInfo.target.name === undefined;
  if (isRead(method)) return collection ? "LIST" : method;
  return method === "PATCH" && incoming.header("content-type") === "application/apply-patch+yaml"
    ? "APPLY"
    : method;
}

function scopeOf(resource: string, isSingle: boolean, namespace: string | undefined): string {
  if (!resource) return "";
  return isSingle ? "resource" : namespace ? "namespace" : "cluster";
}

/** Whether the client requests a watch or a log over a WebSocket. */
export const wantsWebSocket = (incoming: Incoming, { target, watch }: RequestInfo): boolean =>
  (watch || (target?.resource === "pods" && target.subresource === "log")) &&
  incoming.header("upgrade")?.toLowerCase() === "websocket";
