// Makes Bun's `fetch` trust the servers that Go would. `fetch` costs a third of the CPU time of
// node:http, but BoringSSL's verdict always comes first, and our check sees only the leaf. So a
// request uses `fetch` if both accept the server. Otherwise no byte of it has been sent, and it goes
// through node:http, where tls/verify.ts alone decides, with the whole chain.
import { unlessAborted } from "../time/wait.ts";
import { connectVerified } from "../tls/connect.ts";
import { obtain } from "../tls/recent.ts";
import { usableCAs, verifyServer, withKnownIntermediates } from "../tls/verify.ts";
import { CertificateError } from "../tls/x509/error.ts";
import { bunFetch, checkingFetch, type Fetch } from "./adapter/bun/fetch.ts";
import type { FetchOptions } from "./model/fetch.ts";

type Tls = NonNullable<FetchOptions["tls"]>;

/** Milliseconds for which `fetch` is not tried with a valid server that BoringSSL has refused. */
const BYPASS_TIME = 600_000;
const PROBE_TIMEOUT = 10_000;
/** Several servers can be behind one address, each with its own certificate. */
const MAX_PINS = 16;

interface Server {
  /** By performance.now(). */
  bypassUntil: number;
  /** Its verified certificates in PEM, and when their chains expire. */
  pins: readonly { readonly pem: string; readonly notAfter: number }[];
  hasShownChain?: boolean;
  probing?: Promise<void> | undefined;
}

/** What the requests with the same TLS options share. */
interface Client {
  /** The options for BoringSSL. */
  readonly tls: Tls;
  readonly fetch: Fetch;
  /** By origin. */
  readonly servers: Map<string, Server>;
}

const clients = new Map<string, Client>();

function clientOf({ ca, cert, key, serverName }: Tls, pool?: number): Client {
  return obtain(clients, [ca, cert, key, serverName, pool].join("\0"), () => {
    const tls = { ca: usableCAs(ca), allowPartialTrustChain: true, cert, key, serverName };
    const check = (leaf: Uint8Array, name: string): void =>
      void verifyServer(withKnownIntermediates(leaf), name, ca);
    return { tls, fetch: checkingFetch(tls, check), servers: new Map() };
  });
}

/** The codes of BoringSSL's verdicts on a chain, and of ours. */
const REFUSAL =
  /^(?!ERR_SSL).*CERT|^UNABLE_TO_|^INVALID_(CA|NON_CA|PURPOSE|(POLICY_)?EXTENSION)$|^(PATH_LENGTH|AKID|SUBJECT_ISSUER|KEYUSAGE|UNHANDLED_CRITICAL|NO_EXPLICIT_POLICY|SUBTREE|NAME_CONSTRAINTS|HOSTNAME_MISMATCH)|^(PERMITTED|EXCLUDED)_VIOLATION$|^UNSUPPORTED_(CONSTRAINT|NAME|EXTENSION)/;

const codeOf = (error: unknown): string => String((error as { code?: unknown } | null)?.code);

function probeSignal({ signal }: FetchOptions): AbortSignal {
  const timeout = AbortSignal.timeout(PROBE_TIMEOUT);
  return signal ? AbortSignal.any([signal, timeout]) : timeout;
}

/** Verifies a server with node:tls, sends nothing, and returns its certificate. */
async function handshake(url: URL, init: FetchOptions): Promise<Uint8Array> {
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const target = { host, port: Number(url.port || 443), signal: probeSignal(init) };
  const socket = await connectVerified(target, init.tls ?? {});
  const { raw } = socket.getPeerCertificate();
  socket.destroy();
  return raw;
}

/**
 * Verifies a server's certificate on a connection that carries no request, and pins it. Never
 * rejects: the request that follows reports the cause.
 */
async function probe(url: URL, client: Client, server: Server, init: FetchOptions): Promise<void> {
  const pin = (leaf: Uint8Array, name: string): never => {
    const { notAfter } = verifyServer(withKnownIntermediates(leaf), name, init.tls?.ca);
    const base64 = Buffer.from(leaf)
      .toString("base64")
      .replace(/.{1,64}/g, "$&\n");
    const pem = `-----BEGIN CERTIFICATE-----\n${base64}-----END CERTIFICATE-----\n`;
    if (!server.pins.some((known) => known.pem === pem))
      server.pins = [...server.pins, { pem, notAfter }].slice(-MAX_PINS);
    throw new Error("the probe needs no request");
  };
  await checkingFetch(client.tls, pin)(url.origin, { proxy: false, signal: probeSignal(init) })
    .catch(async (error: unknown) => {
      // A server that has only HTTP/2 ends a handshake that offers HTTP/1.1.
      if (codeOf(error) === "EPROTO")
        pin(await handshake(url, init), init.tls?.serverName || url.hostname);
    })
    .catch(() => undefined);
}

/**
 * Bun has no check of ours for HTTP/2. So BoringSSL gets the server's verified certificates in place
 * of the CAs, and can accept no others. Returns undefined if that fails.
 */
async function fetchPinned(
  url: URL,
  client: Client,
  server: Server,
  init: FetchOptions,
): Promise<Response | undefined> {
  for (const isRetry of [false, true]) {
    server.pins = server.pins.filter(({ notAfter }) => Date.now() <= notAfter);
    if (isRetry || server.pins.length === 0) {
      server.probing ??= probe(url, client, server, init).finally(() => {
        server.probing = undefined;
      });
      await unlessAborted(server.probing, init.signal);
    }
    if (server.pins.length === 0) break;
    const ca = server.pins.map(({ pem }) => pem).join("");
    try {
      return await bunFetch(url, { ...init, tls: { ...client.tls, ca, rejectUnauthorized: true } });
    } catch (error) {
      if (!REFUSAL.test(codeOf(error))) throw error;
    }
  }
  return undefined;
}

/** `fetch` does not say why a handshake failed. Repeats it, to see if a certificate is the cause. */
async function explain(error: unknown, url: URL, init: FetchOptions): Promise<unknown> {
  if (codeOf(error) !== "EPROTO" || init.proxy || init.unix) return error;
  try {
    await handshake(url, init);
    return error;
  } catch (cause) {
    return cause instanceof CertificateError ? cause : error;
  }
}

const fetchOnNode: Fetch = async (input, init) =>
  (await import("./node-fetch.ts")).nodeFetch(input, init);

/** Bun's `fetch`. Unless `rejectUnauthorized` is false, tls/verify.ts judges an HTTPS server. */
export async function verifiedFetch(input: string | URL, init: FetchOptions): Promise<Response> {
  const url = new URL(input);
  if (url.protocol !== "https:" || init.tls?.rejectUnauthorized === false)
    return await bunFetch(input, init);
  const client = clientOf(init.tls ?? {}, init.pool);
  const server = obtain<Server>(client.servers, url.origin, () => ({ bypassUntil: 0, pins: [] }));
  // A stream could not be sent a second time.
  if (init.body instanceof ReadableStream || performance.now() < server.bypassUntil)
    return await fetchOnNode(url, init);
  if (init.checksExtraCertificates && !server.hasShownChain) {
    const response = await fetchOnNode(url, init);
    server.hasShownChain = true;
    return response;
  }
  try {
    const wantsHttp2 = init.protocol === "http2" && !init.proxy && !init.unix;
    const response = wantsHttp2 ? await fetchPinned(url, client, server, init) : undefined;
    return response ?? (await client.fetch(url, init));
  } catch (error) {
    if (!REFUSAL.test(codeOf(error))) throw await explain(error, url, init);
    const response = await fetchOnNode(url, init);
    // If our check refused, it only lacked the intermediates, which are known now.
    const isOurs = (error as Error).message.startsWith("tls: ");
    if (!isOurs) server.bypassUntil = performance.now() + BYPASS_TIME;
    return response;
  }
}
