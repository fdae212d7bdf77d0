// Decodes a response's Content-Encoding.
import { byZstdFrame } from "../zstd-frames.ts";

const decoders = {
  gzip: "createGunzip",
  deflate: "createInflate",
  zstd: "createZstdDecompress",
} as const;

export type Encoding = keyof typeof decoders;

const CHUNK_BYTES = 256 * 1024;

/**
 * Deno's DecompressionStream knows no zstd, and refuses gzip with several members.
 */
function throughZlib(encoded: ReadableStream, encoding: Encoding): ReadableStream<Uint8Array> {
  const decoder = process
    .getBuiltinModule("node:zlib")
    [decoders[encoding]]({ chunkSize: CHUNK_BYTES });
  const output = decoder[Symbol.asyncIterator]();
  const input = encoded.getReader();
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let next = await input.read(); !next.done; next = await input.read()) yield next.value;
  }
  const feed = async (): Promise<void> => {
    for await (const chunk of encoding === "zstd" ? byZstdFrame(chunks()) : chunks())
      await new Promise((written) => decoder.write(chunk, written));
    decoder.end();
  };
  feed().catch((error: Error) => decoder.destroy(error));
  // The reader of `output` gets the error.
  decoder.on("error", () => {}).on("close", () => input.cancel().catch(() => undefined));
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await output.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void decoder.destroy(),
  });
}

async function gunzipWhole(response: Response): Promise<Uint8Array<ArrayBuffer>> {
  const { gunzip } = process.getBuiltinModule("node:zlib");
  const encoded = await response.arrayBuffer();
  return await new Promise((resolve, reject) =>
    gunzip(encoded, { chunkSize: CHUNK_BYTES }, (error, bytes) =>
      error ? reject(error) : resolve(bytes),
    ),
  );
}

/**
 * Returns a response with any other encoding as it is.
 * @param isShort waits for the whole body, which takes much less CPU time than a stream
 */
export function decoded(
  response: Response,
  encodings: readonly Encoding[],
  isShort: boolean,
): Response | Promise<Response> {
  const name = response.headers.get("content-encoding")?.toLowerCase();
  const encoding = name && encodings.find((each) => each === name);
  if (!encoding || !response.body || response.headers.get("content-length") === "0")
    return response;
  if (isShort && encoding === "gzip")
    return gunzipWhole(response).then((body) => withBody(response, body));
  return withBody(response, throughZlib(response.body, encoding));
}

function withBody(response: Response, body: BodyInit): Response {
  const result = new Response(body, response);
  result.headers.delete("content-encoding");
  result.headers.delete("content-length");
  return result;
}
