/**
 * Yields a body's chunks, and cancels it if the caller stops early. Not every browser can use
 * `for await` on a stream itself.
 */
export async function* streamChunks(
  body: ReadableStream<Uint8Array> | null,
): AsyncGenerator<Uint8Array> {
  if (!body) return;
  const reader = body.getReader();
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value;
  } finally {
    await reader.cancel();
  }
}
