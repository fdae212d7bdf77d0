// The kinds and namespaces that the user may read.
import { createContext } from "preact";
import { useContext, useMemo } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { allows, mayList, type Rules } from "../model/access.ts";
import type { Kind } from "../model/kind.ts";
import { sendJson } from "./api.ts";
import { cluster } from "./cluster.ts";
import { list, useLoaded } from "./objects.ts";

/** A review needs a namespace. None has this name, so only cluster-wide rules apply to it. */
const NO_NAMESPACE = "-";
const MAX_CANDIDATES = 50;

/** @param namespace "" for the whole cluster */
async function reviewRules(namespace: string): Promise<Rules> {
  const body = {
    apiVersion: "authorization.k8s.io/v1",
    kind: "SelfSubjectRulesReview",
    spec: { namespace: namespace || NO_NAMESPACE },
  };
  const path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";
  return sendJson<{ status: Rules }>("POST", path, body).then(
    ({ status }) => status,
    () => ({ incomplete: true }),
  );
}

/** Returns the wanted namespace if the user can read it, or else the one where they can read most. */
export async function readableNamespace(
  wanted: string,
  user: string,
  kinds: readonly Kind[],
): Promise<string> {
  const namespaced = kinds.filter((kind) => kind.namespaced);
  const listable = async (namespace: string): Promise<Kind[]> => {
    const rules = await reviewRules(namespace);
    return namespaced.filter((kind) => mayList(rules, kind));
  };
  const inWanted = await listable(wanted);
  if (inWanted.some(({ id }) => id === "pods")) return wanted;
  const existing = await list<KubeObject>("/api/v1/namespaces", {
    limit: String(MAX_CANDIDATES),
  }).catch(() => []);
  const candidates = [
    cluster.namespace,
    /^system:serviceaccount:([^:]+)/.exec(user)?.[1],
    "default",
    ...existing.map(({ metadata }) => metadata.name),
  ].filter((name) => name !== undefined);
  const counts = (await Promise.all(candidates.map(listable))).map(({ length }) => length);
  const most = Math.max(...counts);
  return most > inWanted.length ? candidates[counts.indexOf(most)]! : wanted;
}

export interface Access {
  /** The kinds that the user may list in the chosen namespace, or in the cluster if they have none. */
  kinds: readonly Kind[];
  /** The IDs of the kinds that the user may list in the whole cluster. */
  clusterWide: ReadonlySet<string>;
  inCluster: Rules;
  /** The rules of the namespaces that were asked for. */
  byNamespace: Map<string, Promise<Rules>>;
}

/** Allows everything until the first answer. Asks again whenever the kinds are discovered again. */
export function useReviewedAccess(kinds: readonly Kind[], namespace: string): Access {
  const { value } = useLoaded(
    () => Promise.all([...new Set(["", namespace])].map(reviewRules)),
    [kinds, namespace],
  );
  return useMemo(() => {
    const [inCluster = { incomplete: true }, inNamespace = inCluster] = value ?? [];
    return {
      kinds: kinds.filter((kind) => mayList(kind.namespaced ? inNamespace : inCluster, kind)),
      clusterWide: new Set(kinds.filter((kind) => mayList(inCluster, kind)).map(({ id }) => id)),
      inCluster,
      byNamespace: new Map(),
    };
  }, [kinds, value]);
}

export const AccessContext = createContext<Access>({
  kinds: [],
  clusterWide: new Set(),
  inCluster: {},
  byNamespace: new Map(),
});

export const useAccess = (): Access => useContext(AccessContext);

/** Whether the user may open an object. False while that is not known. */
export function useMayGet(kind: Kind | undefined, namespace = "", name = ""): boolean {
  const { inCluster, byNamespace } = useAccess();
  const isAllowed = kind !== undefined && allows(inCluster, "get", kind, name);
  const needsRules = !isAllowed && kind?.namespaced === true && namespace !== "";
  const { value: rules } = useLoaded(async () => {
    if (!needsRules) return undefined;
    if (!byNamespace.has(namespace)) byNamespace.set(namespace, reviewRules(namespace));
    return byNamespace.get(namespace);
  }, [byNamespace, needsRules, namespace]);
  return isAllowed || (needsRules && allows(rules ?? {}, "get", kind, name));
}
