// The state of every view is in the URL:
//   #/?namespace=default                        the overview
//   #/pods?namespace=default&filter=web&sort=-CPU   a list; omit the namespace to list all
//                                                   namespaces
//   #/deployments.apps/default/web/logs?filter=500  an object; "-" stands for no namespace
import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { Kind } from "../model/kind.ts";

export interface Route {
  /** Kind.id */
  kind?: string;
  namespace?: string;
  name?: string;
  tab: string;
  query: URLSearchParams;
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function parseRoute(hash: string): Route {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split("?");
  const [kind, namespace, name, tab = "summary"] = path.split("/").map(decoded);
  return {
    kind: kind || undefined,
    namespace: namespace === "-" ? undefined : namespace,
    name,
    tab,
    query: new URLSearchParams(query),
  };
}

/** Appends a query string to a path. Parameters with empty values are omitted. */
export function withQuery(
  path: string,
  query: Readonly<Record<string, string | undefined>>,
): string {
  const params = Object.entries(query).filter((entry): entry is [string, string] =>
    Boolean(entry[1]),
  );
  return params.length > 0 ? `${path}?${new URLSearchParams(params)}` : path;
}

/** Returns the URL of a list, or of an object if a name is given. */
export function linkTo(kind: string, namespace?: string, name?: string, tab?: string): string {
  if (!name) return withQuery(`#/${kind}`, { namespace });
  return `#/${[kind, namespace || "-", name, ...(tab ? [tab] : [])].map(encodeURIComponent).join("/")}`;
}

export function useRoute(): Route {
  const [route, setRoute] = useState(() => parseRoute(location.hash));
  useEffect(() => {
    const changed = () => setRoute(parseRoute(location.hash));
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  return route;
}

/** Changes parameters of the current view, without a new entry in the history. */
export function setQuery(changes: Readonly<Record<string, string>>): void {
  const query = { ...Object.fromEntries(parseRoute(location.hash).query), ...changes };
  history.replaceState(null, "", withQuery(location.hash.split("?")[0] || "#/", query));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** The namespace that the user has chosen; "" for all. */
export const NamespaceContext = createContext("");
export const useNamespace = (): string => useContext(NamespaceContext);

const listKey = (kind: Kind): string => `kubun-list ${kind.id}`;

export function saveListSettings(kind: Kind, settings: { filter: string; sort: string }): void {
  sessionStorage.setItem(listKey(kind), JSON.stringify(settings));
}

/** The URL of a kind's list, with the filter and order that it last had in this tab. */
export function listLink(kind: Kind, namespace: string): string {
  const settings = JSON.parse(sessionStorage.getItem(listKey(kind)) ?? "{}") as Record<
    string,
    string
  >;
  return withQuery(`#/${kind.id}`, { namespace: kind.namespaced ? namespace : "", ...settings });
}
