// The body of a request, for the endpoints that read one.
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";
import { HttpError } from "./http.ts";

/** The maximum size of a body, in bytes. */
const MAX_BODY = 1 << 20;

/**
 * Buffers the body and forwards other events to `next`. The returned function resolves to the
 * parsed JSON or throws HttpError.
 */
export function withJsonBody(
  exchange: Exchange,
  next: StreamListener,
  hasEnded: boolean,
): [StreamListener, () => Promise<unknown>] {
  const chunks: Uint8Array[] = [];
  let size = 0;
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  if (hasEnded) end();
  const listener: StreamListener = {
    ...next,
    headers: (_, isLast) => isLast && end(),
    data(data, isLast) {
      size += data.length;
      if (size <= MAX_BODY) chunks.push(Buffer.from(data));
      exchange.consume(data.length);
      if (isLast) end();
    },
    failed(failure) {
      next.failed(failure);
      end();
    },
  };
  const read = async (): Promise<unknown> => {
    await ended;
    if (size > MAX_BODY)
      throw new HttpError(413, `the request body is larger than ${MAX_BODY} bytes`);
    try {
      return JSON.parse(Buffer.concat(chunks).toString());
    } catch (error) {
      throw new HttpError(400, `the request body is not JSON: ${(error as Error).message}`);
    }
  };
  return [listener, read];
}
