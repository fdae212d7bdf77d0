// GET and LIST, with upstream's meaning of resourceVersion, resourceVersionMatch,
// limit and continue
// (https://kubernetes.io/docs/reference/using-api/api-concepts/#resource-versions).

import { badRequest, gone, notFound, StatusError } from "../../api/status.ts";
import { StoreError } from "../../client/etcd/store-client.ts";
import type { ListOptions } from "../../client/transport.ts";
import { Buffer } from "../../platform/buffer.ts";
import { Slices } from "../../platform/time/slices.ts";
import type { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { type CacheRange, namespaceKeySpan } from "../storage/watch-cache.ts";
import type { Resource } from "./registry.ts";
import {
  candidateEntries,
  matchesSelection,
  parseSelection,
  rangeOf,
  restrictToShard,
  type Selection,
  scopeOf,
} from "./select.ts";
import type { Shard } from "./shards.ts";
import { loadServedView, servedView, withServedViews } from "./view.ts";

export interface ListResult {
  entries: Entry[];
  resourceVersion: string;
  continue?: string;
  remainingItemCount?: number;
  shardInfo?: { selector: string };
}

export const groupResourceOf = (resource: Resource) => ({
  group: resource.info.group,
  resource: resource.info.plural,
});

/** Parses a resourceVersion parameter, with "" as 0. Throws 400 if it is malformed. */
export function parseResourceVersion(text: string | undefined): number {
  if (!text) return 0;
  if (!/^\d+$/.test(text))
    throw badRequest(
      `invalid resource version: resourceVersion: Invalid value: ${JSON.stringify(text)}: strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`,
    );
  return Number(text);
}

/**
 * Gets an object. Without a resourceVersion the read is consistent. With one, the result is at
 * least that new.
 */
export async function get(
  resource: Resource,
  namespace: string | undefined,
  name: string,
  resourceVersion?: string,
): Promise<Entry> {
  const { storage } = resource;
  const key = objectKey(namespace, name);
  let entry: Entry | undefined;
  if (resourceVersion) {
    await storage.waitForRevision(parseResourceVersion(resourceVersion));
    resource.watchCache.checkReadable({ from: key, end: `${key}\0` });
    entry = resource.watchCache.get(key);
  } else entry = await storage.get(resource.watchCache, key);
  if (!entry) throw notFound(groupResourceOf(resource), name);
  return loadServedView(resource, entry);
}

interface ContinueToken {
  /** The list's revision, or -1 to continue at the latest. */
  readonly rv: number;
  /** The next key, relative to the listed namespace. */
  readonly start: string;
}

const VERSION = "meta.k8s.io/v1";

const encodeToken = ({ rv, start }: ContinueToken): string =>
  Buffer.from(JSON.stringify({ v: VERSION, rv, start })).toString("base64url");

/** Decodes and validates a continue token, like k8s.io/apiserver/pkg/storage/continue.go. */
function decodeToken(text: string): ContinueToken {
  const invalidTokenError = (why: string) =>
    badRequest(`invalid continue token: continue key is not valid: ${why}`);
  let token: Partial<ContinueToken> & { v?: unknown };
  try {
    token = JSON.parse(Buffer.from(text, "base64url").toString()) as typeof token;
  } catch (error) {
    throw invalidTokenError((error as Error).message);
  }
  const { v, rv, start } = token ?? {};
  if (v !== VERSION) throw invalidTokenError(`server does not recognize this encoded version ${v}`);
  if (!Number.isSafeInteger(rv) || rv === 0)
    throw invalidTokenError(`incorrect encoded start resourceVersion (version ${VERSION})`);
  if (typeof start !== "string" || start === "")
    throw invalidTokenError(`encoded start key empty (version ${VERSION})`);
  if (
    start
      .replace(/^\//, "")
      .split("/")
      .some((part) => part === "" || part === "." || part === "..")
  )
    throw invalidTokenError(start);
  return { rv: rv!, start: start.replace(/^\//, "") };
}

/** Lists a collection, or one page of it. */
export async function list(
  resource: Resource,
  namespace: string | undefined,
  options: ListOptions,
  name?: string,
  shard?: Shard,
): Promise<ListResult> {
  const selection = restrictToShard(
    parseSelection(resource, namespace, options.labelSelector, options.fieldSelector, name),
    shard,
  );
  if (!resource.strategy.versions?.convertByWebhook) return listPage(resource, selection, options);
  const { limit } = options;
  // With a conversion webhook, a page is converted in one call.
  let position: ListPosition = {};
  return withServedViews(
    resource,
    () => candidateEntries(resource, selection, { ...position, limit: limit || undefined }),
    () => listPage(resource, selection, options, (where) => (position = where)),
  );
}

/** A list's start key and revision. The defaults are the first key and the latest revision. */
type ListPosition = Pick<Partial<CacheRange>, "from" | "revision">;

async function listPage(
  resource: Resource,
  selection: Selection,
  options: ListOptions,
  onPosition?: (where: ListPosition) => void,
): Promise<ListResult> {
  const { storage } = resource;
  const { limit = 0, resourceVersion, resourceVersionMatch: match } = options;
  const readFromCache = (where: ListPosition, batchSize = limit) => {
    onPosition?.(where);
    return cachedPage(resource, selection, where, batchSize);
  };
  if (options.continue) {
    const token = decodeToken(options.continue);
    if (resourceVersion && resourceVersion !== "0")
      throw badRequest("specifying resource version is not allowed when using continue");
    const from = keyPrefixOf(selection) + token.start;
    if (token.rv < 0) return listLatest(resource, selection, { from }, limit, readFromCache);
    try {
      return await listAtRevision(
        resource,
        selection,
        { from, revision: token.rv },
        limit,
        readFromCache,
      );
    } catch (error) {
      throw isCompacted(error) ? tooOldToContinue(token.start) : error;
    }
  }
  const requestedRevision = parseResourceVersion(resourceVersion);
  if (match && !resourceVersion)
    throw badRequest("resourceVersionMatch is forbidden unless resourceVersion is provided");
  if (match === "Exact" && requestedRevision === 0)
    throw badRequest('resourceVersionMatch "exact" is forbidden for resourceVersion "0"');
  if (!resourceVersion) return listLatest(resource, selection, {}, limit, readFromCache);
  await storage.waitForRevision(requestedRevision);
  // A limit with a resourceVersion implies an exact match.
  if (match !== "Exact" && (match || !limit || requestedRevision === 0))
    return readFromCache({}, requestedRevision === 0 ? 0 : limit);
  try {
    return await listAtRevision(
      resource,
      selection,
      { revision: requestedRevision },
      limit,
      readFromCache,
    );
  } catch (error) {
    throw isCompacted(error)
      ? gone("The resourceVersion for the provided list is too old.")
      : error;
  }
}

type ReadFromCache = (where: ListPosition) => ListResult;

/** A consistent list at the latest revision. */
function listLatest(
  resource: Resource,
  selection: Selection,
  where: ListPosition,
  limit: number,
  readFromCache: ReadFromCache,
): Promise<ListResult> {
  const { storage, watchCache } = resource;
  // An unfiltered page is cheap to read from etcd.
  const isSmall =
    limit > 0 &&
    !selection.matches &&
    limit < watchCache.count(namespaceKeySpan(selection.namespace));
  const direct = isSmall ? () => storedPage(resource, selection, where, limit) : undefined;
  return storage.consistentRead(
    watchCache,
    scopeOf(resource, selection),
    () => readFromCache(where),
    direct,
  );
}

/**
 * Lists at a past revision: from the cache, which keeps at least the last minute, or else from
 * etcd.
 */
async function listAtRevision(
  resource: Resource,
  selection: Selection,
  where: ListPosition & { revision: number },
  limit: number,
  readFromCache: ReadFromCache,
): Promise<ListResult> {
  const { storage, watchCache } = resource;
  const { revision } = where;
  await storage.checkRevision(revision);
  return watchCache.oldestRevision <= revision && revision <= storage.revision
    ? readFromCache(where)
    : storedPage(resource, selection, where, limit);
}

const keyPrefixOf = ({ namespace }: Selection): string =>
  namespace === undefined ? "" : `${namespace}/`;

/** Reads a page from the cache. */
function cachedPage(
  resource: Resource,
  selection: Selection,
  where: ListPosition,
  limit: number,
): ListResult {
  const { watchCache, storage } = resource;
  const part = { ...rangeOf(resource, selection), ...where };
  watchCache.checkReadable(part);
  const entries: Entry[] = [];
  let more = false;
  watchCache.visit(part, (entry) => {
    if (limit && entries.length === limit) {
      more = true;
      return false;
    }
    if (matchesSelection(selection, entry)) entries.push(entry);
    return true;
  });
  const revision = where.revision ?? storage.revision;
  const from = `${entries.at(-1)?.key}\0`;
  return toListResult(resource, selection, {
    entries,
    revision,
    next: more ? from : undefined,
    countRemaining: () => watchCache.count({ ...part, from }),
  });
}

/** How many objects are read from etcd and decoded at once. */
const STORED_BATCH = 500;

/** Reads a page from etcd. */
async function storedPage(
  resource: Resource,
  selection: Selection,
  where: ListPosition,
  limit: number,
): Promise<ListResult> {
  const keyPrefix = keyPrefixOf(selection);
  const entries: Entry[] = [];
  let { from = keyPrefix, revision = 0 } = where;
  let more = true;
  let left = 0;
  const slices = new Slices();
  while (more && (!limit || entries.length < limit)) {
    if (slices.isOver) await slices.pause();
    const wanted = limit && !selection.matches ? limit - entries.length : STORED_BATCH + 1;
    const part = await resource.storage.rangeAt(
      resource.watchCache,
      keyPrefix,
      from,
      revision,
      Math.min(wanted, STORED_BATCH),
      wanted > STORED_BATCH,
    );
    revision ||= part.revision;
    more = part.more;
    left = part.count - part.entries.length;
    for (const entry of part.entries) {
      from = `${entry.key}\0`;
      if (!matchesSelection(selection, entry)) continue;
      entries.push(entry);
      if (entries.length !== limit) continue;
      more ||= entry !== part.entries.at(-1);
      break;
    }
  }
  return toListResult(resource, selection, {
    entries,
    revision,
    next: more ? from : undefined,
    countRemaining: () => left,
  });
}

interface PageData {
  entries: Entry[];
  revision: number;
  /** The first key of the next page, where there is one. */
  next: string | undefined;
  countRemaining(): number;
}

function toListResult(
  resource: Resource,
  selection: Selection,
  { entries, revision, next, countRemaining }: PageData,
): ListResult {
  const page = {
    entries: entries.map((e) => servedView(resource, e)),
    resourceVersion: String(revision),
  };
  if (next === undefined) return page;
  return {
    ...page,
    continue: encodeToken({ rv: revision, start: next.slice(keyPrefixOf(selection).length) }),
    ...(selection.matches ? {} : { remainingItemCount: countRemaining() }),
  };
}

const isCompacted = (error: unknown) =>
  error instanceof StatusError &&
  error.cause instanceof StoreError &&
  error.cause.reason === "compacted";

/** 410 for a compacted list, with a token that continues at the latest revision. */
function tooOldToContinue(start: string): StatusError {
  const error = gone(
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without the continue parameter, or use the continue token in this response to retrieve the remainder of the results. Continuing with the provided token results in an inconsistent list - objects that were created, modified, or deleted between the time the first chunk was returned and now may show up in the list.",
  );
  error.status.metadata = { continue: encodeToken({ rv: -1, start }) };
  return error;
}

/**
 * Builds the 410 error for a watch or list whose resourceVersion is older than the retained
 * history.
 */
export const resourceVersionTooOld = (requestedRevision: number, oldest: number) =>
  gone(`too old resource version: ${requestedRevision} (${oldest})`);
