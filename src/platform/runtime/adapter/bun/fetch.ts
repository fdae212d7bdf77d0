// Bun's `fetch`, with a check of the server's certificate before the request is sent.
import { obtain } from "../../../tls/recent.ts";
import type { FetchOptions } from "../../model/fetch.ts";

type Tls = NonNullable<FetchOptions["tls"]>;

/**
 * Throws to refuse a server. Bun calls it once for each connection, after BoringSSL has accepted the
 * chain, and shows it only the leaf.
 */
export type LeafCheck = (leaf: Uint8Array, name: string) => void;

export type Fetch = (input: string | URL, init: FetchOptions) => Promise<Response>;

const sessions = new Map<string, Bun.FetchSession>();

const sessionOf = ({ pool }: FetchOptions): Bun.FetchSession | undefined =>
  pool === undefined ? undefined : obtain(sessions, `${pool}`, () => new Bun.FetchSession());

/** Callers set their own deadlines. Bun's would end any request after five idle minutes. */
export const bunFetch: Fetch = (input, init) =>
  // biome-ignore lint/style/noRestrictedGlobals: the options say which proxy, or none
  fetch(input, { session: sessionOf(init), ...init, timeout: false } as RequestInit);

/** Returns a `fetch` with a connection pool of its own. Bun uses only HTTP/1.1 for it. */
export function checkingFetch(tls: Tls, check: LeafCheck): Fetch {
  const session = new Bun.FetchSession({
    tls: {
      ...tls,
      rejectUnauthorized: true,
      checkServerIdentity(host, { raw }) {
        try {
          check(raw, tls.serverName || host);
          return undefined;
        } catch (error) {
          return error as Error;
        }
      },
    },
  });
  return (input, { tls: _tls, protocol: _protocol, ...init }) =>
    bunFetch(input, { ...init, session } as FetchOptions);
}
