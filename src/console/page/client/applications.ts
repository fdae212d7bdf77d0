// Reads what explanations and the diagram of applications are made of.
import type { KubeObject } from "../../../api/object.ts";
import { explain } from "../../../api/rules/explain/explain.ts";
import { type Explanation, withCauses } from "../../../api/rules/explain/explanation.ts";
import {
  CLAIM,
  ENDPOINT_SLICE,
  GATEWAY,
  type Observations,
  REPLICA_SET,
  routeKinds,
  workloadKinds,
} from "../../../api/rules/explain/observations.ts";
import { FIELD_MANAGER } from "../../../api/rules/ingress-classes.ts";
import { isNetworkPolicyKind } from "../../../api/rules/proxy-mode.ts";
import { idOfRef } from "../../../api/rules/references/objects.ts";
import type { Observer } from "../../../client/observer.ts";
import { backend } from "../model/backend.ts";
import type { Kind } from "../model/kind.ts";
import type { Listing, Source } from "./listing.ts";

const wholeKinds: readonly string[] = [
  "/Pod",
  "/Service",
  ...workloadKinds,
  CLAIM,
  ENDPOINT_SLICE,
  GATEWAY,
  ...routeKinds,
];

/** Most Normal Events explain nothing. */
const eventSelectors: readonly string[] = [
  "type=Warning",
  `type=Normal,source=${FIELD_MANAGER}`,
  "type=Normal,involvedObject.kind=PersistentVolumeClaim",
];

const groupKind = ({ group, kind }: Kind): string => `${group}/${kind}`;

/** @param further the IDs of more kinds. Of ConfigMaps and Secrets, only the names are read. */
export const sourcesOf = (
  kinds: readonly Kind[],
  namespace: string,
  further: readonly string[],
): Source[] =>
  kinds.flatMap((kind): Source[] => {
    if (kind.id === "events")
      return eventSelectors.map((fieldSelector) => ({ kind, namespace, fieldSelector }));
    if (wholeKinds.includes(groupKind(kind))) return [{ kind, namespace }];
    const isNamed =
      further.includes(kind.id) || groupKind(kind) === REPLICA_SET || isNetworkPolicyKind(kind);
    return isNamed ? [{ kind, namespace, onlyMetadata: kind.namespaced }] : [];
  });

export interface Diagnosis {
  readonly listings: readonly Listing[];
  readonly observed: Observations;
  readonly explanations: readonly Explanation[];
  /** The explanations and all their causes, by the ID of their object. */
  readonly explained: ReadonlyMap<string, Explanation>;
  readonly forbidden: Observer["forbidden"];
}

export async function diagnoseListings(
  listings: readonly Listing[],
  namespace: string,
  observer: Observer,
): Promise<Diagnosis> {
  const known = listings.filter(({ problem }) => !problem);
  const objects = new Map<string, KubeObject[]>();
  for (const [kind, same] of Map.groupBy(known, (listing) => groupKind(listing.kind)))
    objects.set(
      kind,
      same.flatMap((listing) => [...listing.objects.values()]),
    );
  const hasPolicies = known.some(
    (listing) => isNetworkPolicyKind(listing.kind) && listing.objects.size > 0,
  );
  const observed = await observer.observe({ namespace, objects, now: backend.now() }, hasPolicies);
  const explanations = explain(observed);
  const explained = new Map(withCauses(explanations).map((each) => [idOfRef(each.object), each]));
  return { listings, observed, explanations, explained, forbidden: observer.forbidden };
}
