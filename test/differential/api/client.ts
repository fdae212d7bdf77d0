// Requests over one HTTP/2 connection, which costs the servers much less than a TLS handshake for
// each.
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import {
  type RawRequest,
  type RawResponse,
  types,
} from "../../../src/apiserver/testing/raw-requests.ts";
import { stringifyExact } from "./exact-json.ts";

/** Milliseconds. A server that takes a request for a watch would never end it. */
const TIMEOUT = 90_000;

/**
 * Stands for the response of a handler that panicked, so that the request is reported like any
 * other difference.
 */
const reset: RawResponse = {
  code: 500,
  text: JSON.stringify({ message: "the server reset the stream" }),
  warnings: "",
};

export class Client implements Disposable {
  readonly #endpoint: Endpoint;
  #session: ClientHttp2Session | undefined;

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint;
  }

  /** Servers close a connection that is idle while other tests run. */
  #connected(): ClientHttp2Session {
    if (this.#session && !this.#session.closed && !this.#session.destroyed) return this.#session;
    const { server, ca, admin } = this.#endpoint;
    this.#session = connect(server, { ca, cert: admin.cert, key: admin.key });
    // Each request fails with it too.
    return this.#session.on("error", () => {});
  }

  /** @param isComplete ends a watch, given the text so far */
  send(
    { method, path, body, type = types.json, headers }: RawRequest,
    isComplete?: (text: string) => boolean,
  ): Promise<RawResponse> {
    const stream: ClientHttp2Stream = this.#connected().request(
      { ":method": method, ":path": path, "content-type": type, ...headers },
      { endStream: !body },
    );
    if (body) stream.end(body instanceof Uint8Array ? body : stringifyExact(body));
    const response = { code: 0, text: "", warnings: "" };
    return new Promise((resolve, reject) => {
      stream.setEncoding("utf8");
      stream.on("response", ({ ":status": code = 0, "content-type": type, warning = "" }) =>
        Object.assign(response, { code, type, warnings: String(warning) }),
      );
      stream.on("data", (chunk: string) => {
        response.text += chunk;
        if (!isComplete?.(response.text)) return;
        resolve(response);
        stream.destroy();
      });
      stream.on("end", () => resolve(response));
      stream.on("error", (error) =>
        error.message.includes("NGHTTP2_INTERNAL_ERROR") ? resolve(reset) : reject(error),
      );
      const timer = setTimeout(
        () => stream.destroy(new Error(`${method} ${path} did not end`)),
        TIMEOUT,
      );
      stream.on("close", () => clearTimeout(timer));
    });
  }

  /** @throws unless the status is 200 */
  async get<T>(path: string, headers?: Record<string, string>): Promise<T> {
    const { code, text } = await this.send({ method: "GET", path, headers });
    if (code !== 200) throw new Error(`GET ${path}: ${code} ${text}`);
    return JSON.parse(text);
  }

  [Symbol.dispose](): void {
    this.#session?.destroy();
  }
}
