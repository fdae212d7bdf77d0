// The kinds that the cluster serves.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Kind } from "../model/kind.ts";
import { getJson } from "./api.ts";

interface APIResourceDiscovery {
  resource: string;
  responseKind?: { kind: string };
  scope: string;
  verbs?: string[];
  shortNames?: string[];
  subresources?: { subresource: string }[];
}

interface APIGroupDiscoveryList {
  items: {
    metadata: { name?: string };
    versions: { version: string; resources?: APIResourceDiscovery[] }[];
  }[];
}

const ACCEPT = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/** Returns every kind that can be listed, in its group's preferred version. */
export async function discover(): Promise<Kind[]> {
  const documents = await Promise.all(
    ["/api", "/apis"].map((path) => getJson<APIGroupDiscoveryList>(path, { accept: ACCEPT })),
  );
  const kinds = new Map<string, Kind>();
  for (const { metadata, versions } of documents.flatMap(({ items }) => items))
    for (const { version, resources = [] } of versions)
      for (const {
        resource: plural,
        responseKind,
        scope,
        verbs = [],
        shortNames = [],
        subresources: parts = [],
      } of resources) {
        const group = metadata.name ?? "";
        const id = group ? `${plural}.${group}` : plural;
        if (kinds.has(id) || !verbs.includes("list")) continue;
        const subresources = parts.map(({ subresource }) => subresource);
        kinds.set(id, {
          id,
          group,
          version,
          plural,
          kind: responseKind?.kind ?? plural,
          namespaced: scope === "Namespaced",
          verbs,
          shortNames,
          subresources,
        });
      }
  // Two API groups serve the same Events.
  kinds.delete("events.events.k8s.io");
  return [...kinds.values()];
}

export const KindsContext = createContext<readonly Kind[]>([]);

/** Returns the kinds that the cluster serves. */
export const useKinds = (): readonly Kind[] => useContext(KindsContext);
