// The responses of the CRI's streaming list calls (KEP-5825).

/**
 * The number of items per response. It keeps a response below gRPC's message size limit, even with
 * large annotations.
 */
const BATCH_SIZE = 50;

/** Splits a list into responses. An empty list yields no response. */
export async function* inBatches<T, R>(
  list: T[] | Promise<T[]>,
  response: (batch: T[]) => R,
): AsyncGenerator<R> {
  const items = await list;
  for (let i = 0; i < items.length; i += BATCH_SIZE) yield response(items.slice(i, i + BATCH_SIZE));
}
