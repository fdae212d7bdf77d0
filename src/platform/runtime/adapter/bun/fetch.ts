// Bun's `fetch` with a connection pool of its own, and with what it would decide turned off:
// proxies, redirects, and the end of any request after five idle minutes.
import type { ClientTlsOptions } from "../../model/sockets.ts";

type Tls = Omit<ClientTlsOptions, "protocols">;

interface SessionRequest extends Pick<RequestInit, "method" | "headers" | "body" | "signal"> {
  /** Whether Bun decodes the Content-Encoding. It leaves the header. */
  decompress?: boolean;
}

export class FetchSession {
  readonly #session: Bun.FetchSession;

  /**
   * @param check throws to refuse a server. Bun calls it once for each connection, after
   *   BoringSSL has accepted the chain and before the request is sent, and shows it only the leaf.
   * @param idleTimeout milliseconds, or 0 to close each connection after its response
   */
  constructor(
    tls: Tls | undefined,
    check: (leaf: Uint8Array) => void,
    idleTimeout: number,
    unix?: string,
  ) {
    const checkServerIdentity = (_: string, { raw }: { raw: Uint8Array }): Error | undefined => {
      try {
        check(raw);
        return undefined;
      } catch (error) {
        return error as Error;
      }
    };
    this.#session = new Bun.FetchSession({
      tls: tls?.rejectUnauthorized === false ? tls : tls && { ...tls, checkServerIdentity },
      keepAlive: idleTimeout > 0 && { idleTimeout: idleTimeout / 1000 },
      unix,
    });
  }

  fetch(url: string, request: SessionRequest): Promise<Response> {
    const { method, headers, body, signal, decompress = false } = request;
    return this.#session.fetch(url, {
      method,
      headers,
      body,
      signal,
      proxy: false,
      redirect: "manual",
      decompress,
      timeout: false,
    } as BunFetchRequestInit);
  }

  /** Closes the idle connections. */
  close(): void {
    this.#session.close();
  }
}
