// A resource of the API, and the paths of its objects.

export interface Kind {
  /** The kind's name in kubectl: "pods", "deployments.apps". */
  id: string;
  group: string;
  version: string;
  plural: string;
  kind: string;
  namespaced: boolean;
  verbs: readonly string[];
  shortNames: readonly string[];
  subresources: readonly string[];
}

/** Returns the path of a collection, or of one object if a name is given. */
export function pathOf(
  kind: Pick<Kind, "group" | "version" | "plural" | "namespaced">,
  namespace?: string,
  name?: string,
): string {
  const { group, version, plural, namespaced } = kind;
  const scope = namespaced && namespace ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  return `${group ? `/apis/${group}` : "/api"}/${version}${scope}/${plural}${name ? `/${encodeURIComponent(name)}` : ""}`;
}

/** How one object names another, such as its owner. */
export interface Reference {
  kind?: string;
  name?: string;
  namespace?: string;
  apiVersion?: string;
  apiGroup?: string;
}

/**
 * Finds the kind that a reference names, ignoring case. A reference without a group matches any
 * group.
 */
export function kindOf(
  kinds: readonly Kind[],
  { kind: name = "", apiVersion, apiGroup }: Reference,
): Kind | undefined {
  const referencedGroup =
    apiGroup ?? (apiVersion ? (apiVersion.split("/").at(-2) ?? "") : undefined);
  return kinds.find(
    ({ group, kind }) =>
      kind.toLowerCase() === name.toLowerCase() &&
      (referencedGroup === undefined || group === referencedGroup),
  );
}

/** "NetworkPolicies": the plural, capitalized as the kind is. */
export function titleOf({ kind, plural }: Pick<Kind, "kind" | "plural">): string {
  return Array.from(plural, (letter, i) =>
    kind[i]?.toLowerCase() === letter ? kind[i] : letter,
  ).join("");
}
