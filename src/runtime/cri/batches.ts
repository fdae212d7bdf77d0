// The responses of the CRI's streaming list calls (KEP-5825).

/** Items in a response: few enough for gRPC's limit on a message, even with large annotations. */
const BATCH = 50;

/** Splits a list into responses. An empty list yields no response. */
export async function* inBatches<T, R>(list: T[] | Promise<T[]>, response: (batch: T[]) => R): AsyncGenerator<R> {
  const items = await list;
  for (let i = 0; i < items.length; i += BATCH) yield response(items.slice(i, i + BATCH));
}
