// Decodes a response's Content-Encoding. Deno's DecompressionStream knows no zstd, and refuses gzip
// with several members, so node:zlib does it.

const decoders = {
  gzip: "createGunzip",
  deflate: "createInflate",
  zstd: "createZstdDecompress",
} as const;

export type Encoding = keyof typeof decoders;

/** Each chunk of output costs a trip to the thread pool. */
const CHUNK_SIZE = 256 * 1024;

/** Returns a response with any other encoding as it is. */
export function decoded(response: Response, encodings: readonly Encoding[]): Response {
  const name = response.headers.get("content-encoding")?.toLowerCase();
  const encoding = encodings.find((each) => each === name);
  if (!encoding || !response.body || response.headers.get("content-length") === "0")
    return response;
  const decoder = process.getBuiltinModule("node:zlib")[decoders[encoding]]({
    chunkSize: CHUNK_SIZE,
  });
  const output = decoder[Symbol.asyncIterator]();
  const input = response.body.getReader();
  const feed = async (): Promise<void> => {
    for (let next = await input.read(); !next.done; next = await input.read())
      await new Promise((written) => decoder.write(next.value, written));
    decoder.end();
  };
  feed().catch((error: Error) => decoder.destroy(error));
  // The reader of `output` gets the error.
  decoder.on("error", () => {}).on("close", () => input.cancel().catch(() => undefined));
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await output.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void decoder.destroy(),
  });
  const result = new Response(body, response);
  result.headers.delete("content-encoding");
  result.headers.delete("content-length");
  return result;
}
