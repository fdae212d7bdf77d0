// A request as its caller writes it, and as an engine gets it.

/** Certificates and keys are in PEM. */
export interface TlsOptions {
  /** The trust anchors. Default: the machine's CAs. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The name or IP address that the server's certificate must have. Default: the URL's host. */
  readonly serverName?: string | undefined;
  /** Only false skips the verification. */
  readonly rejectUnauthorized?: boolean | undefined;
}

/** What can differ between the URLs of a chain of redirects. */
export interface UrlOptions {
  readonly tls?: TlsOptions | undefined;
  /** Replaces the request's Authorization header. */
  readonly authorization?: string | undefined;
  /** Connects to this origin. The Host header still names the URL's. */
  readonly origin?: string | undefined;
}

export interface FetchOptions extends Pick<RequestInit, "method" | "headers" | "signal"> {
  body?: string | Uint8Array<ArrayBuffer> | undefined;
  tls?: TlsOptions | undefined;
  /** The path of a socket to connect to, in place of the URL's host. */
  unix?: string | undefined;
  /** The path and query as they are sent, for a client with `send`. A URL would normalize them. */
  target?: string;
  /** "short" if the body follows the headers at once, "long" if it may stay open for hours. */
  duration?: "short" | "long";
  /** Called for the first URL and for each redirect. */
  forUrl?(url: URL): UrlOptions;
}

export type Field = [name: string, value: string];

/** One request to one server. */
export interface Hop extends Pick<FetchOptions, "body" | "signal" | "target" | "duration"> {
  readonly method: string;
  readonly url: URL;
  /** The names are in lower case. An engine gets them from `encodeFields`. */
  readonly fields: Field[];
}

/** The first value of a header, by its name in lower case. */
export const fieldOf = (fields: readonly Field[], name: string): string | undefined =>
  fields.find((field) => field[0] === name)?.[1];

/** Milliseconds for which an idle connection is kept. API servers close theirs after 90 s. */
export const IDLE_TIMEOUT = 60_000;
