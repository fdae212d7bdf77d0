// Views: stored entries converted to a resource's API version, and cached for all readers.
import { Entry } from "../storage/entry.ts";
import type { Resource } from "./registry.ts";

interface Views {
  readonly converted: WeakMap<Entry, Entry>;
  /** Webhook conversions in progress. */
  readonly pending: WeakMap<Entry, Promise<unknown>>;
}

const views = new WeakMap<Resource, Views>();

function viewsOf(resource: Resource): Views {
  let all = views.get(resource);
  if (!all) {
    all = { converted: new WeakMap(), pending: new WeakMap() };
    views.set(resource, all);
  }
  return all;
}

/** Thrown for a view that needs a webhook conversion first. */
class ConversionPending extends Error {
  readonly entry: Entry;
  constructor(entry: Entry) {
    super(`${entry.key} has not been converted yet`);
    this.entry = entry;
  }
}

/**
 * The cached view of an entry. With a conversion webhook, call this only within `withServedViews`.
 */
export function servedView(resource: Resource, entry: Entry): Entry {
  const { conversion, versions } = resource.strategy;
  if (conversion) return entry.converted(conversion);
  if (!versions) return entry;
  const { converted } = viewsOf(resource);
  const cached = converted.get(entry);
  if (cached) return cached;
  const object = versions.convertLocally(entry.object);
  if (!object) throw new ConversionPending(entry);
  const result = object === entry.object ? entry : new Entry(entry.key, entry.revision, object);
  converted.set(entry, result);
  return result;
}

/** The view of one entry, calling the webhook if necessary. */
export function loadServedView(resource: Resource, entry: Entry): Entry | Promise<Entry> {
  if (!resource.strategy.versions?.convertByWebhook) return servedView(resource, entry);
  return withServedViews(
    resource,
    () => [],
    async () => servedView(resource, entry),
  );
}

/**
 * Runs `read`, and retries it after converting any missing views.
 * @param candidates the entries that it may read, which are converted together
 */
export async function withServedViews<T>(
  resource: Resource,
  candidates: () => Iterable<Entry>,
  read: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof ConversionPending)) throw error;
      await convert(resource, new Set([error.entry, ...candidates()]));
    }
  }
}

/** Converts the missing views in one webhook call. */
async function convert(resource: Resource, entries: Iterable<Entry>): Promise<void> {
  const { converted, pending } = viewsOf(resource);
  const { versions } = resource.strategy;
  const missing = [...entries].filter(
    (e) => !converted.has(e) && versions!.convertLocally(e.object) === undefined,
  );
  const notStarted = missing.filter((e) => !pending.has(e));
  if (notStarted.length > 0) {
    const converting = versions!.convertByWebhook!(notStarted.map((e) => e.object)).then(
      (objects) => {
        for (const [i, e] of notStarted.entries())
          converted.set(e, new Entry(e.key, e.revision, objects[i]!));
      },
    );
    for (const e of notStarted) pending.set(e, converting);
    const clearPending = () => {
      for (const e of notStarted) pending.delete(e);
    };
    converting.then(clearPending, clearPending);
  }
  await Promise.all(missing.map((e) => pending.get(e)));
}
