// The request type that handlers use for both HTTP/1.1 and HTTP/2.

import type { IncomingHttpHeaders } from "node:http";
import { formatAddress, parseAddress, unmapIPv4 } from "../../api/rules/ip.ts";
import { isIP } from "../../platform/ip-version.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { Peer } from "../../rpc/model/peer.ts";
import type { UserInfo } from "../model/request.ts";
import { BodyReader } from "./body-reader.ts";
import { RequestState } from "./request-state.ts";

/** A client that the program which embeds the API server may already have authenticated. */
export interface ApiPeer extends Peer {
  readonly user?: UserInfo | undefined;
  /** Whether its requests are calls, which have no socket. */
  readonly isInProcess?: boolean;
}

export class Incoming {
  readonly method: string;
  /** The raw path and query. */
  readonly target: string;
  /**
   * Alternating header names (lower case) and values, pseudo-headers first. FrontProxy strips the
   * identity headers.
   */
  fields: readonly string[];
  readonly bodyReader: BodyReader;
  readonly state = new RequestState();
  /** Whether the response headers have been sent. */
  headersSent = false;
  /** Bytes of the response body sent so far. */
  bytesSent = 0;
  /** Undefined once the request is done. */
  #doneCallbacks: ((bytesSent: number) => void)[] | undefined = [];
  #body: Promise<Uint8Array | undefined> | undefined;
  readonly #peer: ApiPeer | undefined;
  readonly #exchange: Exchange | undefined;

  /** @param complete true if the request has no body */
  constructor(fields: readonly string[], complete: boolean, peer?: ApiPeer, exchange?: Exchange) {
    this.fields = fields;
    this.bodyReader = new BodyReader(complete, exchange);
    this.#peer = peer;
    this.#exchange = exchange;
    this.method = this.header(":method")!;
    // A CONNECT request has no path.
    this.target = this.header(":path") ?? "";
  }

  /** Creates an in-process GET request. */
  static local(target: string): Incoming {
    return new Incoming([":method", "GET", ":path", target], true);
  }

  /**
   * Calls back with the body's size when the response is complete or aborted, or at once if it
   * already is.
   */
  whenDone(callback: (bytesSent: number) => void): void {
    if (this.#doneCallbacks) this.#doneCallbacks.push(callback);
    else callback(this.bytesSent);
  }

  /**
   * Marks the response as complete or aborted. Whoever passes a request to the handler chain must
   * call this. Idempotent.
   */
  done(bytesSent = this.bytesSent): void {
    const callbacks = this.#doneCallbacks ?? [];
    this.#doneCallbacks = undefined;
    for (const callback of callbacks) callback(bytesSent);
  }

  /** The user that the embedding program has authenticated, if any. */
  get preauthenticatedUser(): UserInfo | undefined {
    return this.#peer?.user;
  }

  /** The verified client certificate in DER. */
  get certificate(): Uint8Array | undefined {
    return this.#peer?.certificate;
  }

  /** Why the client certificate failed verification. */
  get certificateError(): string | undefined {
    return this.#peer?.certificateError;
  }

  /** The client certificate, verified or not. */
  get presentedCertificate(): Uint8Array | undefined {
    return this.#peer?.certificate ?? this.#peer?.unverified;
  }

  /** The other certificates that the client sent. */
  get intermediates(): readonly Uint8Array[] {
    return this.#peer?.intermediates ?? [];
  }

  /** The client's "host:port". Empty for an in-process request. */
  get remoteAddress(): string {
    return this.#peer?.address ?? "";
  }

  /** The same object for all requests of a connection. Undefined for a request without a socket. */
  get connection(): object | undefined {
    return this.#peer?.isInProcess ? undefined : this.#peer;
  }

  /** Makes an HTTP/2 client open a new connection for its next request. */
  sendGoaway(): void {
    this.#peer?.goAway?.();
  }

  /** Like `sendGoaway`, but also for an HTTP/1.1 client. */
  closeAfterResponse(): void {
    this.sendGoaway();
    this.#exchange?.disableKeepAlive?.();
  }

  /** Returns the first value of a header. `name` must be lower case. */
  header(name: string): string | undefined {
    const { fields } = this;
    for (let i = 0; i < fields.length; i += 2) if (fields[i] === name) return fields[i + 1];
    return undefined;
  }

  /** All values of a header that may be repeated. */
  headerValues(name: string): string[] {
    return this.fields.filter((_, i) => i % 2 === 1 && this.fields[i - 1] === name);
  }

  /** The headers, without HTTP/2 pseudo-headers. */
  get headers(): Headers {
    const headers = new Headers();
    this.#forEachHeader((name, value) => {
      // A browser may send each cookie as a separate header field (RFC 9113, section 8.2.3).
      const cookies = name === "cookie" ? headers.get(name) : null;
      if (cookies) headers.set(name, `${cookies}; ${value}`);
      else headers.append(name, value);
    });
    return headers;
  }

  /** The request in the shape of node:http, for upgrade handlers. */
  get nodeRequest(): { method: string; url: string; headers: IncomingHttpHeaders } {
    const headers: Record<string, string> = {};
    this.#forEachHeader((name, value) => {
      headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`;
    });
    return { method: this.method, url: this.target, headers };
  }

  #forEachHeader(visit: (name: string, value: string) => void): void {
    const { fields } = this;
    for (let i = 0; i < fields.length; i += 2)
      if (fields[i]!.charCodeAt(0) !== 58) visit(fields[i]!, fields[i + 1]!);
  }

  /** Aborts when the client disconnects before the response is complete. */
  get signal(): AbortSignal {
    return this.bodyReader.signal;
  }

  /** Sends 100 Continue if the client expects it. */
  #sendContinue(): void {
    // The HTTP/1.1 layer sends 100 Continue itself.
    if (this.header("expect") === "100-continue" && !this.bodyReader.complete)
      this.#exchange?.sendHeaders([":status", "100"]);
  }

  /** The Content-Length, if any. */
  get length(): number | undefined {
    const text = this.header("content-length");
    return text === undefined ? undefined : Number(text);
  }

  /** Streams the body, as an alternative to body(). */
  bodyStream(): ReadableStream<Uint8Array> {
    this.#sendContinue();
    return this.bodyReader.stream();
  }

  /**
   * Reads and caches the body. Resolves with undefined if it exceeds `limit` bytes.
   * @param timeout milliseconds for the whole body; defaults to upstream's request timeout
   * @throws {BodyError}
   */
  body(limit: number, timeout = 60_000): Promise<Uint8Array | undefined> {
    if (!this.#body) {
      this.#sendContinue();
      this.#body = this.bodyReader.read(limit, this.length ?? 0, timeout);
    }
    return this.#body;
  }
}

/** A request's source IPs: those in forwarding headers, then the peer's address. */
export function sourceIPsOf(incoming: Incoming): string[] {
  const canonical = (text: string): string[] => {
    const address = parseAddress(text.trim());
    return address ? [formatAddress(unmapIPv4(address))] : [];
  };
  const ips = incoming
    .headerValues("x-forwarded-for")
    .flatMap((value) => value.split(","))
    .flatMap(canonical);
  const [real] = canonical(incoming.header("x-real-ip") ?? "");
  if (real && !ips.includes(real)) ips.push(real);
  const peer = incoming.remoteAddress
    .replace(/:\d*$/, "")
    .replace(/^\[|\]$/g, "")
    .replace(/^::ffff:(?=\d+\.)/, "");
  return isIP(peer) !== 0 && ips.at(-1) !== peer ? [...ips, peer] : ips;
}
