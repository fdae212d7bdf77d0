// Paginated reads of all keys with a prefix.

import { Buffer } from "../../platform/buffer.ts";
import { Slices } from "../../platform/time/slices.ts";
import type { KeyValue, StoreClient } from "./store-client.ts";

/** Keys per range response. */
const PAGE_SIZE = 5000;
/** A store in this process responds at once, so only a pause between pages frees the thread. */
const LOCAL_PAGE_SIZE = 100;

/** Returns the exclusive range end for a prefix query, such as "/registry0" for "/registry/". */
export function prefixEnd(prefix: string): Uint8Array {
  const bytes = Buffer.from(prefix);
  bytes[bytes.length - 1]! += 1;
  return bytes;
}

/**
 * Visits every key-value pair under a prefix in key order, all at one revision, and returns that
 * revision.
 */
export async function visitAll(
  client: StoreClient,
  prefix: string,
  visit: (kv: KeyValue) => void,
): Promise<number> {
  const end = prefixEnd(prefix);
  let key: Uint8Array = Buffer.from(prefix);
  let revision = 0;
  const limit = client.isRemote ? PAGE_SIZE : LOCAL_PAGE_SIZE;
  const slices = new Slices({ minimum: 20 });
  for (;;) {
    const page = await client.range(key, { end, limit, revision, skipCount: true });
    revision ||= page.revision;
    for (const kv of page.kvs) visit(kv);
    const last = page.kvs.at(-1);
    if (!page.more || !last) return revision;
    key = Buffer.concat([last.key, Buffer.of(0)]);
    if (slices.isOver) await slices.pause();
  }
}
