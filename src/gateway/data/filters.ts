// Applies a route's filters to a request or its response. Pure.
import { fieldValue, withoutFields } from "../../rpc/model/fields.ts";
import type { Cors, PathModifier, Redirect } from "../model/api.ts";
import { standardPorts } from "../model/host-ports.ts";
import { stripPathPrefix } from "../model/paths.ts";
import type { HeaderChange, PathMatch } from "../model/table.ts";
import type { ClientConnection } from "./request.ts";
import type { RequestAttributes } from "./router.ts";

const wellKnownPorts: Readonly<Record<string, number>> = standardPorts;
const ORIGIN = /^(https?):\/\/([^/:]+)(?::(\d+))?$/;

export function changeHeaders(
  fields: readonly string[],
  { set, add, remove }: HeaderChange,
): string[] {
  return [
    ...withoutFields(
      fields,
      (name) => remove.includes(name) || fieldValue(set, name) !== undefined,
    ),
    ...set,
    ...add,
  ];
}

/** @param set alternating names and values */
export const setHeaders = (fields: readonly string[], set: readonly string[]): string[] =>
  changeHeaders(fields, { set, add: [], remove: [] });

/** @param match the match that routed the path */
export function changePath(
  path: string,
  match: PathMatch,
  modifier: PathModifier | undefined,
): string {
  if (modifier?.replaceFullPath !== undefined) return modifier.replaceFullPath || "/";
  if (modifier?.replacePrefixMatch === undefined || match.type !== "prefix") return path;
  const rest = stripPathPrefix(path, match.value);
  return (
    (rest ? modifier.replacePrefixMatch.replace(/\/$/, "") + rest : modifier.replacePrefixMatch) ||
    "/"
  );
}

/** @param fallbackPorts maps 80 and 443 to the fallback ports that are used in their place */
export function redirectLocation(
  redirect: Redirect,
  attributes: RequestAttributes,
  match: PathMatch,
  connection: ClientConnection,
  fallbackPorts?: ReadonlyMap<number, number>,
): string {
  const scheme = redirect.scheme ?? connection.scheme;
  const requested = redirect.port ?? (redirect.scheme ? wellKnownPorts[scheme] : undefined);
  const host = redirect.hostname ?? attributes.host;
  const port =
    requested === undefined
      ? connection.port
      : (host === attributes.host && fallbackPorts?.get(requested)) || requested;
  return `${scheme}://${host}${port === wellKnownPorts[scheme] ? "" : `:${port}`}${changePath(attributes.path, match, redirect.path)}${attributes.query}`;
}

function allowsOrigin(pattern: string, origin: string): boolean {
  if (pattern === "*") return true;
  const [allowed, actual] = [pattern, origin].map((text) => ORIGIN.exec(text.toLowerCase()));
  if (!allowed || !actual) return false;
  const portOf = ([, scheme, , port]: RegExpExecArray) => Number(port ?? wellKnownPorts[scheme!]);
  const host = allowed[2]!;
  return (
    allowed[1] === actual[1] &&
    portOf(allowed) === portOf(actual) &&
    (host[0] === "*" ? actual[2]!.endsWith(host.slice(1)) : host === actual[2])
  );
}

export const isPreflight = ({ method, headers }: RequestAttributes): boolean =>
  method === "OPTIONS" &&
  fieldValue(headers, "origin") !== undefined &&
  fieldValue(headers, "access-control-request-method") !== undefined;

/**
 * The CORS response headers. For a wildcard, the request's value is echoed, because browsers reject
 * "*" in credentialed requests.
 */
export function corsChange(cors: Cors, attributes: RequestAttributes): HeaderChange {
  const header = (name: string) => fieldValue(attributes.headers, name);
  const origin = header("origin");
  const set: string[] = [];
  const put = (name: string, value: string | undefined) =>
    value && set.push(`access-control-${name}`, value);
  const listed = (items: readonly string[] = [], wildcard?: string) =>
    items[0] === "*" ? wildcard : items.join(", ");
  if (origin !== undefined && cors.allowOrigins?.some((pattern) => allowsOrigin(pattern, origin))) {
    put("allow-origin", origin);
    put("allow-credentials", cors.allowCredentials ? "true" : undefined);
    put("expose-headers", listed(cors.exposeHeaders, cors.allowCredentials ? undefined : "*"));
    if (isPreflight(attributes)) {
      put("allow-methods", listed(cors.allowMethods, header("access-control-request-method")));
      put("allow-headers", listed(cors.allowHeaders, header("access-control-request-headers")));
      put("max-age", String(cors.maxAge));
    }
  }
  return {
    set,
    add: ["vary", "Origin"],
    remove: ["access-control-allow-origin", "access-control-allow-credentials"],
  };
}
