// The registry's listeners: plain HTTP on loopback for some local users, and HTTPS for nodes on
// other machines, which present a client certificate and may only pull.

import { once } from "node:events";
import { chmodSync, rmSync, statfsSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createSecureServer, type Http2SecureServer } from "node:http2";
import type { AddressInfo, ListenOptions, Server, Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import type { TLSSocket } from "node:tls";
import { MIB } from "../platform/byte-size.ts";
import type { Component } from "../platform/component.ts";
import { logger, stackOf } from "../platform/log.ts";
import { runtime } from "../platform/runtime/runtime.ts";
import { isClientOneOf } from "../platform/socket-owner.ts";
import { presentedChain } from "../platform/tls/handshake.ts";
import { verifyClient } from "../platform/tls/verify.ts";
import { type Api, registryApi } from "./api.ts";
import { isDiskFull, RegistryError } from "./errors.ts";
import { json, type RegistryResponse } from "./http.ts";
import type { ImageSource } from "./image-source.ts";
import { EVERYONE, OTHER_USER_MESSAGE } from "./settings.ts";
import { Storage } from "./storage.ts";

export interface NodeAccess {
  /** The address to listen on. The port is the same as on the loopback. */
  host: string;
  /** PEM. */
  ca: string;
  cert: string;
  key: string;
  /** The organization that a client certificate must have. */
  group: string;
}

export interface RegistryOptions {
  dir: string;
  /** By default, the storage in `dir` is opened. */
  storage?: Storage;
  /** With 0, the kernel picks a free port. */
  port: number;
  source: ImageSource;
  nodes?: NodeAccess;
  /** The UIDs whose processes may use the loopback port. */
  users: readonly number[] | typeof EVERYONE;
  /** A Unix socket for this process's user, to which a proxy passes the clients that it has checked. */
  socket?: string | undefined;
  /** A container's address, at which its published ports arrive. It is served like the loopback. */
  publishedHost?: string | undefined;
}

/**
 * Milliseconds for which an upload or an unreferenced blob is kept, as it may belong to a push.
 * Also the GC interval.
 */
const GARBAGE_AGE = 3_600_000;
/** The same while the disk is full, when a push would fail anyway. */
const FULL_DISK_GARBAGE_AGE = 5000;
const MIN_FREE_BYTES = 16 * MIB;
const LOOPBACK_HOST = /^(?:(?:[\w-]+\.)*localhost|127\.0\.0\.1)(?::\d+)?$/i;

/**
 * The pushing client chooses a manifest's Content-Type. The CSP sandbox keeps browsers from running
 * it as a page of this origin.
 */
const commonHeaders = {
  "docker-distribution-api-version": "registry/2.0",
  "content-security-policy": "sandbox",
};

const log = logger("registry");

/**
 * Rejects requests from web pages, which can send a POST without a preflight, or any request
 * through DNS rebinding.
 */
function checkLocal({
  headers: { host = "", origin, "sec-fetch-site": site },
}: IncomingMessage): void {
  if (
    (origin !== undefined && origin !== `http://${host}`) ||
    site === "cross-site" ||
    site === "same-site"
  )
    throw new RegistryError("DENIED", "this registry does not answer requests from web pages");
  if (!LOOPBACK_HOST.test(host))
    throw new RegistryError(
      "DENIED",
      `this registry answers only as localhost, not as ${JSON.stringify(host)}`,
    );
}

/** Returns a check of the client's UID, which is looked up once for each connection. */
function userCheck(users: RegistryOptions["users"]): (request: IncomingMessage) => void {
  const allowed = new WeakSet<Socket>();
  return (request) => {
    checkLocal(request);
    if (users === EVERYONE || allowed.has(request.socket)) return;
    if (!isClientOneOf(request.socket, users))
      throw new RegistryError("DENIED", OTHER_USER_MESSAGE);
    allowed.add(request.socket);
  };
}

function isNode(socket: TLSSocket, { ca, group }: NodeAccess): boolean {
  try {
    verifyClient(presentedChain(socket), ca);
  } catch {
    return false;
  }
  return [socket.getPeerCertificate().subject?.O].flat().includes(group);
}

function checkNode({ socket, method }: IncomingMessage, nodes: NodeAccess): void {
  if (!isNode(socket as TLSSocket, nodes))
    throw new RegistryError("DENIED", "this port needs the client certificate of a node");
  if (method !== "GET" && method !== "HEAD")
    throw new RegistryError("DENIED", "nodes may only pull: push on the registry's own machine");
}

function failure(cause: unknown, { method, url }: IncomingMessage): RegistryResponse {
  // Clients show the message of a 4xx status only.
  const error = isDiskFull(cause)
    ? new RegistryError("SIZE_INVALID", "the registry's disk has no space for this image")
    : cause;
  if (!(error instanceof RegistryError))
    log.error("Failed to handle request", error, { method, path: url, stack: stackOf(error) });
  const { code, status } =
    error instanceof RegistryError ? error : { code: "UNKNOWN", status: 500 };
  return { ...json({ errors: [{ code, message: (error as Error).message }] }), status };
}

async function serve(
  api: Api,
  check: (request: IncomingMessage) => void,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { method = "GET", url = "/", headers } = request;
  const handle = async () => {
    check(request);
    return api({ method, url: new URL(`http://registry${url}`), headers, body: request });
  };
  const {
    status,
    headers: fields,
    body,
  } = await handle().catch((error: unknown) => failure(error, request));
  log.info("Handled request", { method, path: url, status }, 3);
  const length =
    typeof body === "function" || status === 204 ? {} : { "content-length": body?.length ?? 0 };
  response.writeHead(status, { ...commonHeaders, ...length, ...fields });
  if (method === "HEAD" || body === undefined) response.end();
  else if (typeof body !== "function") response.end(body);
  else
    await pipeline(body(), response).catch((error: unknown) =>
      log.info("A download was interrupted", { path: url, err: error }, 2),
    );
}

export class Registry implements Component {
  readonly name = "registry";
  readonly #options: RegistryOptions;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #timer: ReturnType<typeof setInterval> | undefined;
  #port: number | undefined;
  #remote: Http2SecureServer | undefined;

  constructor(options: RegistryOptions) {
    this.#options = options;
  }

  get address(): string | undefined {
    return this.#port === undefined ? undefined : `http://localhost:${this.#port}`;
  }

  notReady(): string | undefined {
    return this.#port === undefined ? "not listening" : undefined;
  }

  async start(): Promise<void> {
    const { dir, source, nodes, publishedHost, users, socket } = this.#options;
    const storage = this.#options.storage ?? new Storage(dir);
    const api = registryApi(storage, source);
    // A large layer may take longer than the default of five minutes.
    const createLocal = (check = userCheck(users)): Server =>
      createServer(
        { requestTimeout: 0 },
        (request, response) => void serve(api, check, request, response),
      );
    const loopback = createLocal();
    await this.#listen(loopback, { host: "127.0.0.1", port: this.#options.port });
    const { port } = loopback.address() as AddressInfo;
    if (socket) {
      rmSync(socket, { force: true });
      await this.#listen(createLocal(checkLocal), { path: socket });
      chmodSync(socket, 0o600);
    }
    if (publishedHost && publishedHost !== nodes?.host)
      await this.#listen(createLocal(), { host: publishedHost, port });
    if (nodes) {
      const { host, group: _group, ...pem } = nodes;
      // node:https does not expose the client certificate on Bun, so use node:http2. For HTTP/1.1,
      // it emits node:http request objects.
      const remote = createSecureServer({
        ...pem,
        allowHTTP1: true,
        requestCert: true,
        rejectUnauthorized: true,
      });
      runtime.orderHandshakes(remote);
      remote.on("request", (request: IncomingMessage, response: ServerResponse) => {
        void serve(api, (incoming) => checkNode(incoming, nodes), request, response);
      });
      await this.#listen(remote, { host, port });
      this.#remote = remote;
    }
    let collectedAt = Number.NEGATIVE_INFINITY;
    const collect = () => {
      try {
        const { blocks, bavail, bsize } = statfsSync(dir);
        const isFull = blocks > 0 && bavail * bsize < MIN_FREE_BYTES;
        if (!isFull && performance.now() - collectedAt < GARBAGE_AGE) return;
        collectedAt = performance.now();
        storage.collectGarbage(Date.now() - (isFull ? FULL_DISK_GARBAGE_AGE : GARBAGE_AGE));
      } catch (error) {
        log.error("Failed to delete unused blobs", error);
      }
    };
    collect();
    this.#timer = setInterval(collect, FULL_DISK_GARBAGE_AGE);
    this.#port = port;
  }

  /** Replaces the HTTPS listener's serving certificate. Existing connections are unaffected. */
  useCertificate(pair: Pick<NodeAccess, "cert" | "key">): void {
    this.#remote?.setSecureContext({ ...pair, ca: this.#options.nodes?.ca });
  }

  async #listen(server: Server, address: ListenOptions): Promise<void> {
    server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
    await once(server.listen(address), "listening").catch(async (error: Error) => {
      await this.stop();
      const where = address.path ?? `${address.host}:${address.port}`;
      throw new Error(`the registry failed to listen on ${where}: ${error.message}`, {
        cause: error,
      });
    });
    this.#servers.push(server);
  }

  async stop(): Promise<void> {
    this.#port = undefined;
    clearInterval(this.#timer);
    const closed = this.#servers
      .splice(0)
      .map((server) => new Promise((resolve) => server.close(resolve)));
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }
}
