// One HTTP request of a pull and its response, with timeouts.

import type { HttpClient } from "../../platform/http/client.ts";
import { externalClient } from "../../platform/http/external.ts";
import type { UrlOptions } from "../../platform/http/request.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { ConnectionError, UnexpectedStatus } from "./errors.ts";

/** Milliseconds until the response headers, as in containerd. */
export const HEADER_TIMEOUT = 30_000;
/** The idle timeout between two chunks of a response body, in milliseconds. */
const BODY_TIMEOUT = 60_000;
/** Bytes of an error response that are read. */
const MAX_ERROR_BODY = 64_000;

/** As in containerd, each pull has its own connections, and decodes what a CDN has compressed. */
export const pullClient = (): HttpClient =>
  externalClient({ encodings: ["gzip", "deflate", "zstd"] });

export interface HttpRequest {
  readonly url: URL;
  readonly method: "GET" | "HEAD" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal | undefined;
}

export interface Reply {
  /** The URL after redirects. */
  readonly url: URL;
  readonly status: number;
  readonly headers: Headers;
  /** @throws ConnectionError */
  readonly body: AsyncIterable<Uint8Array>;
}

export type ReadReply<T> = (reply: Reply) => Promise<T> | T;

/** Reads a whole body into memory. @throws Error if it has more than `limit` bytes. */
export async function readAll(
  { body }: Pick<Reply, "body">,
  what: string,
  limit: number,
): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of body) {
    size += chunk.length;
    if (size > limit) throw new Error(`${what} is larger than ${limit} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/**
 * Sends a request, follows redirects, and passes a successful response to `read`.
 * @param optionsFor gives the credentials and TLS settings for each URL in the redirect chain
 * @throws UnexpectedStatus, ConnectionError
 */
export async function roundTrip<T>(
  http: HttpClient,
  request: HttpRequest,
  optionsFor: (url: URL) => UrlOptions,
  read: ReadReply<T>,
  clock: Clock,
): Promise<T> {
  const { method, signal } = request;
  let url = request.url;
  const abort = new AbortController();
  const timeout = (ms: number) =>
    clock.after(ms, () => {
      abort.abort(Object.assign(new Error("i/o timeout"), { code: "ETIMEDOUT" }));
      // The network may have changed, which silences the idle connections too.
      http.close();
    });
  let timer = timeout(HEADER_TIMEOUT);
  const failure = (error: unknown): unknown =>
    signal?.aborted ? signal.reason : new ConnectionError(method, url, error);

  async function* bodyOf(response: Response): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of response.body ?? []) {
        timer.cancel();
        timer = timeout(BODY_TIMEOUT);
        yield chunk;
      }
    } catch (error) {
      throw failure(error);
    }
  }

  try {
    const response = await http
      .fetch(url, {
        method,
        headers: request.headers,
        body: request.body,
        signal: signal ? AbortSignal.any([signal, abort.signal]) : abort.signal,
        forUrl(next) {
          url = next;
          return optionsFor(next);
        },
      })
      .catch((error: unknown) => Promise.reject(failure(error)));
    const reply = {
      url,
      status: response.status,
      headers: response.headers,
      body: bodyOf(response),
    };
    if (response.ok) return await read(reply);
    // Report the status even if the response body cannot be read.
    const explanation = await readAll(reply, "error", MAX_ERROR_BODY).then(String, () => "");
    throw new UnexpectedStatus(method, url, response, explanation);
  } catch (error) {
    // Closes the connection if the body has not been read.
    abort.abort();
    throw error;
  } finally {
    timer.cancel();
  }
}
