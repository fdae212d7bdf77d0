// Reads what the diagram of applications is made of.
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { FIELD_MANAGER } from "../../../api/rules/ingress-classes.ts";
import { isNetworkPolicyKind } from "../../../api/rules/proxy-mode.ts";
import { dataOf, idOf, idOfRef } from "../../../api/rules/references/objects.ts";
import { referencesOf } from "../../../api/rules/references/references.ts";
import { diagnose } from "../model/applications/diagnose.ts";
import type { Diagram } from "../model/applications/diagram.ts";
import { templatesOf, workloadsOf } from "../model/applications/owners.ts";
import {
  CLAIM,
  ENDPOINT_SLICE,
  GATEWAY,
  INGRESS,
  INGRESS_CLASS,
  objectsOf,
  routeKinds,
  type Snapshot,
  workloadKinds,
} from "../model/applications/snapshot.ts";
import { backend } from "../model/backend.ts";
import { newestFirst } from "../model/events.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import type { ApiError } from "./api.ts";
import type { Listing, Source } from "./listing.ts";
import { list } from "./objects.ts";
import { callCluster } from "./rpc.ts";
import type { SocketReader } from "./sockets.ts";

const wholeKinds: readonly string[] = [
  "/Pod",
  "/Service",
  ...workloadKinds,
  CLAIM,
  ENDPOINT_SLICE,
  INGRESS,
  INGRESS_CLASS,
  GATEWAY,
  ...routeKinds,
];

/** It matters only whether these exist. */
const namedKinds: readonly string[] = [
  "/ConfigMap",
  "/Secret",
  "/ServiceAccount",
  "gateway.networking.k8s.io/GatewayClass",
  "node.k8s.io/RuntimeClass",
  "scheduling.k8s.io/PriorityClass",
  "storage.k8s.io/StorageClass",
];

/** The keys of more objects than this are read with one list of their namespace. */
const MAX_SINGLE_READS = 10;

const groupKind = ({ group, kind }: Kind): string => `${group}/${kind}`;

export const sourcesOf = (kinds: readonly Kind[], namespace: string): Source[] =>
  kinds.flatMap((kind): Source[] => {
    if (kind.id === "events")
      return ["type=Warning", `type=Normal,source=${FIELD_MANAGER}`].map((fieldSelector) => ({
        kind,
        namespace,
        fieldSelector,
      }));
    if (wholeKinds.includes(groupKind(kind))) return [{ kind, namespace }];
    const isNamed = namedKinds.includes(groupKind(kind)) || isNetworkPolicyKind(kind);
    return isNamed ? [{ kind, namespace, onlyMetadata: true }] : [];
  });

export interface Diagnosis {
  readonly listings: readonly Listing[];
  readonly snapshot: Snapshot;
  readonly diagram: Diagram;
  /** Why network policies could not be evaluated. */
  readonly policyProblem?: ApiError | undefined;
  /** The user may not ask nodes on which ports their pods listen. */
  readonly lacksSockets: boolean;
}

/** The keys of ConfigMaps and Secrets, by the object's ID. The values are not kept. */
export type KeyCache = Map<string, { resourceVersion?: string; data: Record<string, string> }>;

/** Returns the ConfigMaps or Secrets of a listing, the wanted ones with their keys. */
async function readKeys(
  { kind, objects }: Listing,
  wanted: ReadonlySet<string>,
  cache: KeyCache,
  signal: AbortSignal,
): Promise<KubeObject[]> {
  const all = [...objects.values()];
  const stale = all.filter(
    (object) =>
      wanted.has(idOf(object)) &&
      cache.get(idOf(object))?.resourceVersion !== object.metadata.resourceVersion,
  );
  const read = async (namespace: string | undefined, fieldSelector: string): Promise<void> => {
    // After a failure, the keys are unknown until the next attempt.
    const found = await list<KubeObject>(pathOf(kind, namespace), { fieldSelector }, signal).catch(
      () => [],
    );
    for (const object of found) {
      const data = Object.fromEntries(Object.keys(dataOf(object)).map((key) => [key, ""]));
      cache.set(idOf({ ...object, kind: kind.kind }), {
        resourceVersion: object.metadata.resourceVersion,
        data,
      });
    }
  };
  for (const object of stale) cache.delete(idOf(object));
  await Promise.all(
    [...Map.groupBy(stale, ({ metadata }) => metadata.namespace)].flatMap(([namespace, some]) =>
      some.length > MAX_SINGLE_READS
        ? read(namespace, kind.id === "secrets" ? "type!=helm.sh/release.v1" : "")
        : some.map(({ metadata }) => read(namespace, `metadata.name=${metadata.name}`)),
    ),
  );
  return all.map((object) => {
    const data = cache.get(idOf(object))?.data;
    return data ? { ...object, data } : object;
  });
}

async function readBlockedPorts(
  listings: readonly Listing[],
  namespace: string,
  signal: AbortSignal,
): Promise<{ ports?: Snapshot["blockedPorts"]; problem?: ApiError }> {
  const policies = listings.filter(({ kind }) => isNetworkPolicyKind(kind));
  if (policies.every(({ objects }) => objects.size === 0))
    return { ports: policies.some(({ problem }) => problem) ? undefined : [] };
  return callCluster("ListBlockedPorts", { namespace }, signal).then(
    ({ ports = [] }) => ({ ports }),
    (problem: ApiError) => ({ problem }),
  );
}

/** Completes the listings with keys and the verdicts of policies, and diagnoses them. */
export async function diagnoseListings(
  listings: readonly Listing[],
  namespace: string,
  cache: KeyCache,
  signal: AbortSignal,
  reader: SocketReader,
): Promise<Diagnosis> {
  const known = listings.filter(({ problem }) => !problem);
  const objects = new Map<string, KubeObject[]>();
  for (const [kind, same] of Map.groupBy(known, (listing) => groupKind(listing.kind)))
    objects.set(
      kind,
      same.flatMap((listing) => [...listing.objects.values()]),
    );
  const events = newestFirst(objectsOf<core.Event>({ objects }, "/Event"));
  objects.delete("/Event");
  const wanted = new Set(
    workloadsOf({ objects })
      .flatMap(templatesOf)
      .flatMap(referencesOf)
      .filter(({ keys, subPaths }) => keys.length + subPaths.length > 0)
      .map(({ target }) => idOfRef(target)),
  );
  const [{ ports, problem }] = await Promise.all([
    readBlockedPorts(listings, namespace, signal),
    ...known
      .filter(({ kind }) => kind.id === "configmaps" || kind.id === "secrets")
      .map(async (listing) =>
        objects.set(groupKind(listing.kind), await readKeys(listing, wanted, cache, signal)),
      ),
  ]);
  const snapshot: Snapshot = {
    namespace,
    objects,
    events,
    blockedPorts: ports,
    sockets: reader.socketsOf(objectsOf({ objects }, "/Pod")),
    now: backend.now(),
  };
  return {
    listings,
    snapshot,
    diagram: diagnose(snapshot),
    policyProblem: problem,
    lacksSockets: reader.isForbidden,
  };
}
