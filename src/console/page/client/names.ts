// The names of all objects that the user may list, for the search.
import type { KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import type { Match } from "../model/search.ts";
import { type ApiError, getJson } from "./api.ts";
import { METADATA_LIST } from "./objects.ts";

export const MAX_NAMES = 5000;

/** Kinds that the search skips, because their objects are named after other objects. */
const DERIVED = /^(events|endpoints|componentstatuses)$|\.(metrics|coordination)\.k8s\.io$/;

export interface SearchIndex {
  objects: Match[];
  /** The kinds that have more than MAX_NAMES objects, or whose list failed. */
  incompleteKinds: Kind[];
}

/** @param namespace where to look if the user may not list a kind across the cluster */
export async function listNames(
  kinds: readonly Kind[],
  namespace: string,
  signal: AbortSignal,
): Promise<SearchIndex> {
  const incompleteKinds: Kind[] = [];
  const namesOf = async (kind: Kind, within?: string): Promise<Match[]> => {
    try {
      const path = `${pathOf(kind, within)}?limit=${MAX_NAMES}`;
      const list = await getJson<{ metadata?: { continue?: string }; items: KubeObject[] | null }>(
        path,
        { accept: METADATA_LIST, signal },
      );
      if (list.metadata?.continue) incompleteKinds.push(kind);
      return (list.items ?? []).map(({ metadata }) => ({
        kind,
        namespace: metadata.namespace,
        name: metadata.name,
      }));
    } catch (error) {
      if ((error as ApiError).code !== 403) incompleteKinds.push(kind);
      else if (kind.namespaced && namespace && !within) return namesOf(kind, namespace);
      return [];
    }
  };
  const lists = await Promise.all(
    kinds.filter(({ id }) => !DERIVED.test(id)).map((kind) => namesOf(kind)),
  );
  return { objects: lists.flat(), incompleteKinds };
}
