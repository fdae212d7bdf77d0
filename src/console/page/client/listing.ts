// The objects of one kind: listed once, or kept up to date.
import { apiVersion, type KubeList, type KubeObject } from "../../../api/object.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { ApiError, getJson, jsonLines, pause, stream } from "./api.ts";
import { METADATA_LIST, pauseFor, untilVisible } from "./objects.ts";

export interface Source {
  readonly kind: Kind;
  /** "" for all. */
  readonly namespace: string;
  readonly fieldSelector?: string;
  readonly onlyMetadata?: boolean;
}

export interface Listing extends Source {
  /** By UID, each with its `apiVersion` and `kind`. */
  readonly objects: Map<string, KubeObject>;
  readonly resourceVersion?: string | undefined;
  /** Why the objects are unknown. */
  readonly problem?: ApiError;
}

/** Milliseconds between two lists, where a watch has failed or is not possible. */
const RELIST_DELAY = 2000;

const urlOf = ({ kind, namespace, fieldSelector }: Source, query: Record<string, string>): string =>
  `${pathOf(kind, namespace)}?${new URLSearchParams({ ...query, ...(fieldSelector && { fieldSelector }) })}`;

function put({ kind, objects }: Listing, object: KubeObject): void {
  objects.set(object.metadata.uid!, { ...object, apiVersion: apiVersion(kind), kind: kind.kind });
}

/** Never rejects: a failure is the listing's `problem`. */
export async function listSource(source: Source, signal: AbortSignal): Promise<Listing> {
  try {
    // resourceVersion=0 reads from the watch cache, which is fresh enough here.
    const { items, metadata } = await getJson<KubeList>(urlOf(source, { resourceVersion: "0" }), {
      accept: source.onlyMetadata ? METADATA_LIST : undefined,
      signal,
    });
    const listing: Listing = {
      ...source,
      objects: new Map(),
      resourceVersion: metadata.resourceVersion,
    };
    for (const object of items ?? []) put(listing, object);
    return listing;
  } catch (error) {
    const problem = error instanceof ApiError ? error : new ApiError(0, String(error));
    return { ...source, objects: new Map(), problem };
  }
}

async function watch(
  listing: Listing,
  signal: AbortSignal,
  onChange: (listing: Listing) => void,
): Promise<void> {
  const { resourceVersion = "", onlyMetadata } = listing;
  const accept = onlyMetadata ? METADATA_LIST.replace("List", "") : undefined;
  const response = await stream(urlOf(listing, { watch: "1", resourceVersion }), {
    accept,
    signal,
  });
  for await (const { type, object } of jsonLines<{ type: string; object: KubeObject }>(response)) {
    if (type === "ERROR") return;
    if (type === "DELETED") listing.objects.delete(object.metadata.uid!);
    else put(listing, object);
    onChange(listing);
  }
}

/** Keeps a listing up to date until the signal aborts: with a watch if it can, or else by polling. */
export async function followListing(
  first: Listing,
  { signal, mayWatch }: { signal: AbortSignal; mayWatch: boolean },
  onChange: (listing: Listing) => void,
): Promise<void> {
  const { problem: _, ...source } = first;
  for (let listing = first; !signal.aborted; onChange(listing)) {
    // The next list reports the error, if it lasts.
    if (mayWatch && !listing.problem) await watch(listing, signal, onChange).catch(() => undefined);
    await pause(listing.problem?.code === 403 ? 15 * RELIST_DELAY : RELIST_DELAY);
    await pauseFor(listing.objects.size);
    await untilVisible(signal);
    listing = await listSource(source, signal);
  }
}
