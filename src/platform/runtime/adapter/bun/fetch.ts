// Bun's `fetch` with a connection pool of its own, and with everything that it would decide turned
// off: proxies, redirects, decoding, and the end of any request after five idle minutes.
import type { ClientTlsOptions } from "../../model/sockets.ts";

type Tls = Omit<ClientTlsOptions, "protocols">;

const undecided = { proxy: false, redirect: "manual", decompress: false, timeout: false } as const;

export class FetchSession {
  readonly #session: Bun.FetchSession;

  /**
   * @param check throws to refuse a server. Bun calls it once for each HTTP/1.1 connection, after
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
    const checks = { allowPartialTrustChain: true, checkServerIdentity };
    this.#session = new Bun.FetchSession({
      tls: tls?.rejectUnauthorized === false ? tls : tls && { ...tls, ...checks },
      keepAlive: idleTimeout > 0 && { idleTimeout: idleTimeout / 1000 },
      unix,
    });
  }

  fetch(url: string | URL, init: RequestInit): Promise<Response> {
    return this.#session.fetch(url, { ...init, ...undecided });
  }

  /** Only BoringSSL judges the server, by `tls`. */
  fetchInHttp2(url: URL, init: RequestInit, tls: Tls): Promise<Response> {
    const http2 = { protocol: "http2", tls: { ...tls, allowPartialTrustChain: true } } as const;
    return this.#session.fetch(url, { ...init, ...undecided, ...http2 });
  }

  /** Closes the idle connections. */
  close(): void {
    this.#session.close();
  }
}
