// Ranks kinds and objects by a part of their name.
import type { Kind } from "./kind.ts";

/** A search result: a kind, or one of its objects if it has a name. */
export interface Match {
  kind: Kind;
  namespace?: string | undefined;
  name?: string | undefined;
}

/** Among objects that match equally well, objects of these kinds are ranked first. */
const commonKinds = [
  "pods",
  "deployments.apps",
  "statefulsets.apps",
  "daemonsets.apps",
  "services",
  "ingresses.networking.k8s.io",
  "nodes",
];

const Rank = { shortName: 0, kindPrefix: 1, wholeName: 2, partOfName: 3, partOfKind: 4 } as const;

function rankOf({ kind, namespace = "", name }: Match, query: string): number | undefined {
  if (name === undefined) {
    if (kind.shortNames.includes(query)) return Rank.shortName;
    if (kind.id.startsWith(query)) return Rank.kindPrefix;
    return `${kind.id} ${kind.kind.toLowerCase()}`.includes(query) ? Rank.partOfKind : undefined;
  }
  const lower = name.toLowerCase();
  if (lower === query) return Rank.wholeName;
  // Additional words narrow the search by kind or namespace: "web svc", "shop web".
  const words = query.split(/[\s/]+/);
  const matchesKindOrNamespace = (word: string) =>
    namespace.startsWith(word) || kind.id.startsWith(word) || kind.shortNames.includes(word);
  const matchesName = words.some((word) => word && lower.includes(word));
  return matchesName && words.every((word) => lower.includes(word) || matchesKindOrNamespace(word))
    ? Rank.partOfName
    : undefined;
}

/**
 * Returns the matches, best first. @param namespace the selected namespace, whose objects rank
 * higher
 */
export function search(all: readonly Match[], text: string, namespace: string): Match[] {
  const query = text.trim().toLowerCase();
  const ranked = all.flatMap((match) => {
    const rank = rankOf(match, query);
    if (rank === undefined) return [];
    const kindIndex = match.name === undefined ? 0 : commonKinds.indexOf(match.kind.id);
    const isInOtherNamespace = Boolean(
      namespace && match.namespace && match.namespace !== namespace,
    );
    return {
      match,
      rank,
      isInOtherNamespace,
      kindRank: kindIndex < 0 ? commonKinds.length : kindIndex,
    };
  });
  return ranked
    .sort(
      (a, b) =>
        a.rank - b.rank || +a.isInOtherNamespace - +b.isInOtherNamespace || a.kindRank - b.kindRank,
    )
    .map(({ match }) => match);
}

/** Whether no object could be a better match, so that there is no need to wait for the objects. */
export const isBestPossible = (match: Match | undefined, text: string): boolean =>
  match !== undefined && rankOf(match, text.trim().toLowerCase())! <= Rank.kindPrefix;
