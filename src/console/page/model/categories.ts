// How the sidebar groups kinds.
import type { Kind } from "./kind.ts";

const kindsByCategory = {
  Cluster: ["nodes", "namespaces", "events"],
  Workloads: [
    "pods",
    "deployments.apps",
    "statefulsets.apps",
    "daemonsets.apps",
    "replicasets.apps",
    "jobs.batch",
    "cronjobs.batch",
  ],
  Networking: [
    "services",
    "ingresses.networking.k8s.io",
    "endpointslices.discovery.k8s.io",
    "networkpolicies.networking.k8s.io",
  ],
  Configuration: [
    "configmaps",
    "secrets",
    "horizontalpodautoscalers.autoscaling",
    "poddisruptionbudgets.policy",
    "resourcequotas",
  ],
  Storage: ["persistentvolumeclaims", "persistentvolumes", "storageclasses.storage.k8s.io"],
  "Access control": [
    "serviceaccounts",
    ...["roles", "rolebindings", "clusterroles", "clusterrolebindings"].map(
      (plural) => `${plural}.rbac.authorization.k8s.io`,
    ),
  ],
  "Custom resources": ["customresourcedefinitions.apiextensions.k8s.io"],
} as const satisfies Record<string, readonly string[]>;

/**
 * Matches the built-in API groups. The k8s.io suffix is not enough, because some CRDs use it too,
 * such as Gateway API's.
 */
const builtInGroup =
  /^([^.]*|(admissionregistration|apiextensions|apiregistration|certificates|coordination|discovery|(flowcontrol|internal)\.apiserver|metrics|networking|node|rbac\.authorization|resource|scheduling|storage|storagemigration)\.k8s\.io)$/;

export interface Category {
  title: keyof typeof kindsByCategory | "Other";
  kinds: readonly Kind[];
  /** Further kinds, by API group. */
  groups: readonly (readonly [name: string, kinds: readonly Kind[]])[];
}

const byGroup = (kinds: readonly Kind[]): Category["groups"] =>
  [...Map.groupBy(kinds, ({ group }) => group || "core")].sort(([a], [b]) => a.localeCompare(b));

/** Every kind is in exactly one category. */
export function categoriesOf(kinds: readonly Kind[]): Category[] {
  const categorized = new Set<string>(Object.values(kindsByCategory).flat());
  const rest = kinds.filter(({ id }) => !categorized.has(id));
  const { other = [], custom = [] } = Object.groupBy(rest, ({ group }) =>
    builtInGroup.test(group) ? "other" : "custom",
  );
  const categories = Object.entries(kindsByCategory).map(([title, ids]) => ({
    title: title as Category["title"],
    kinds: ids.flatMap((id) => kinds.filter((kind) => kind.id === id)),
    groups: title === "Custom resources" ? byGroup(custom) : [],
  }));
  return [...categories, { title: "Other", kinds: [], groups: byGroup(other) }];
}
