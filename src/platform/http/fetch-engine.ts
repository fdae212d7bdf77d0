// Sends one request in HTTP/1.1 with Bun's `fetch`. BoringSSL's verdict on a server always comes
// first, and our check sees only the leaf. So a request is sent only if both accept the server.

import { errorCode } from "../errors.ts";
import { FetchSession } from "../runtime/adapter/bun/fetch.ts";
import { needsLookup, withResolvedAddress } from "../runtime/lookup.ts";
import type { ClientTlsOptions } from "../runtime/model/sockets.ts";
import { unlessAborted } from "../time/wait.ts";
import { serverNameOf } from "../tls/connect.ts";
import { keyPairError } from "../tls/key-pair.ts";
import { usableCAs, verifyServer, withKnownIntermediates } from "../tls/verify.ts";
import { CertificateError } from "../tls/x509/error.ts";
import { hostOf, urlPort } from "../url-port.ts";
import { type Destination, dial } from "./dial.ts";
import { isRead } from "./redirects.ts";
import { FETCH_BUDGET, fieldOf, type Hop, IDLE_TIMEOUT } from "./request.ts";

const PROBE_TIMEOUT = 10_000;

/** The codes of BoringSSL's verdicts on a chain, and of ours. */
const REFUSAL =
  /^(?!ERR_SSL).*CERT|^UNABLE_TO_|^INVALID_(CA|NON_CA|PURPOSE|(POLICY_)?EXTENSION)$|^(PATH_LENGTH|AKID|SUBJECT_ISSUER|KEYUSAGE|UNHANDLED_CRITICAL|NO_EXPLICIT_POLICY|SUBTREE|NAME_CONSTRAINTS|HOSTNAME_MISMATCH)|^(PERMITTED|EXCLUDED)_VIOLATION$|^UNSUPPORTED_(CONSTRAINT|NAME|EXTENSION)/;

/** Whether a request was not sent because of the server's certificate. */
export const isRefusal = (error: unknown): boolean => REFUSAL.test(errorCode(error));

/** The requests of the whole process, to which Bun's limit applies. */
const inFlight = { long: 0, other: 0 };
const budgetOf = ({ duration }: Hop) => (duration === "long" ? "long" : "other");

/**
 * Bun does that on another thread, in much less CPU time than decode.ts. It misses a truncated gzip
 * stream, though, so it gets only the API's short responses, whose parsers notice.
 */
const decodesGzip = ({ fields, duration }: Hop): boolean =>
  duration === "short" && fieldOf(fields, "accept-encoding") === "gzip";

/**
 * `fetch` joins repeated headers, drops the first slash of two, sends an empty User-Agent, and
 * refuses a read with a body.
 */
function isChangedByFetch(hop: Hop): boolean {
  const { url, fields, body } = hop;
  return (
    url.pathname.startsWith("//") ||
    (body !== undefined && isRead(hop)) ||
    fieldOf(fields, "user-agent") === "" ||
    new Set(fields.map(([name]) => name)).size < fields.length
  );
}

/** Calls `onEnd` when the body is fully read, fails, or is canceled or aborted. */
function withEndCallback(response: Response, hop: Hop, onEnd: () => void): Response {
  const reader = response.body!.getReader();
  unlessAborted(reader.closed, hop.signal).then(onEnd, onEnd);
  const source: UnderlyingDefaultSource<Uint8Array> = {
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  };
  return new Response(new ReadableStream(source, { highWaterMark: 0 }), response);
}

export class FetchEngine {
  readonly #destination: Destination;
  /** The options for BoringSSL. Undefined for plain HTTP. */
  readonly #tls: ClientTlsOptions | undefined;
  readonly #session: FetchSession;
  #active = 0;
  #isClosed = false;

  constructor(destination: Destination, { keepAlive = true }) {
    const { url, tls = {}, unix } = destination;
    const rejectUnauthorized = tls.rejectUnauthorized !== false;
    this.#destination = destination;
    if (url.protocol === "https:") {
      const ca = rejectUnauthorized ? usableCAs(tls.ca) : undefined;
      const serverName = serverNameOf(tls, hostOf(url));
      this.#tls = {
        ca,
        cert: tls.cert,
        key: tls.key,
        serverName,
        rejectUnauthorized,
        allowPartialTrustChain: true,
      };
    }
    const check = (leaf: Uint8Array): void =>
      void verifyServer(withKnownIntermediates(leaf), this.#tls!.serverName!, tls.ca);
    this.#session = new FetchSession(this.#tls, check, keepAlive ? IDLE_TIMEOUT : 0, unix);
  }

  /** False if `fetch` would change the request, or could make it wait for others. */
  canSend(hop: Hop): boolean {
    return inFlight[budgetOf(hop)] < FETCH_BUDGET && !isChangedByFetch(hop);
  }

  async send(hop: Hop): Promise<Response> {
    inFlight[budgetOf(hop)]++;
    this.#active++;
    const release = (): void => {
      inFlight[budgetOf(hop)]--;
      if (--this.#active === 0 && this.#isClosed) this.#session.close();
    };
    let response: Response;
    try {
      response = await this.#sendByAddress(hop);
    } catch (error) {
      release();
      throw await this.#explain(error, hop);
    }
    if (decodesGzip(hop) && response.headers.has("content-encoding"))
      for (const name of ["content-encoding", "content-length"]) response.headers.delete(name);
    if (hop.duration !== "short" && response.body) return withEndCallback(response, hop, release);
    release();
    return response;
  }

  close(): void {
    this.#isClosed = true;
    this.#session.close();
  }

  /** Bun's own lookup would block a thread that also does file I/O. */
  #sendByAddress(hop: Hop): Promise<Response> {
    const { url } = hop;
    if (this.#destination.unix || !needsLookup(url.hostname)) return this.#sendTo(url.href, hop);
    const fields = [...hop.fields];
    if (!fieldOf(fields, "host")) fields.push(["host", url.host]);
    const sent = withResolvedAddress(url.hostname, urlPort(url), (address) => {
      const byAddress = new URL(url);
      byAddress.hostname = address.includes(":") ? `[${address}]` : address;
      return this.#sendTo(byAddress.href, { ...hop, fields });
    });
    return unlessAborted(sent, hop.signal);
  }

  #sendTo(url: string, hop: Hop): Promise<Response> {
    const { method, fields, body, signal } = hop;
    const init = { method, headers: fields, body, signal, decompress: decodesGzip(hop) };
    return this.#session.fetch(url, init);
  }

  /** `fetch` does not say why a handshake failed. Repeats it, to see if a certificate is the cause. */
  async #explain(error: unknown, { signal }: Hop): Promise<unknown> {
    // For a client certificate that it cannot use, Bun says only that it opened no socket.
    if (errorCode(error) === "FailedToOpenSocket") return keyPairError(this.#tls ?? {}) ?? error;
    if (errorCode(error) !== "EPROTO" || !this.#tls) return error;
    const cause = await dial(this.#destination, probeSignal(signal)).then(
      (socket) => void socket.destroy(),
      (cause: unknown) => cause,
    );
    return cause instanceof CertificateError ? cause : error;
  }
}

function probeSignal(signal: Hop["signal"]): AbortSignal {
  const timeout = AbortSignal.timeout(PROBE_TIMEOUT);
  return signal ? AbortSignal.any([signal, timeout]) : timeout;
}
