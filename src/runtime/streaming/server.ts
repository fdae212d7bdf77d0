// The CRI streaming server for exec, attach and port-forward. It listens on loopback, and each URL
// has a short-lived, single-use token. It starts with the first session, because Node's HTTP server
// takes time and memory to load.

import { randomBytes } from "node:crypto";
import type { IncomingMessage, Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import type { Logger } from "../../platform/log.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { AttachRequest } from "./attach.ts";
import type { ExecRequest } from "./exec.ts";
import type { PortForwardRequest } from "./port-forward.ts";

interface Streams {
  stdin: boolean;
  stdout: boolean;
  stderr: boolean;
}

type Pending =
  | { kind: "exec"; request: ExecRequest & Streams }
  | { kind: "attach"; request: AttachRequest & Streams }
  | { kind: "portforward"; request: PortForwardRequest };

/** How long an unused streaming URL stays valid, in milliseconds. */
const TOKEN_TTL = 60_000;
const MAX_PENDING = 1000;
/**
 * The limit on concurrent execs. Each is a process of the OCI runtime, whose memory no pod is
 * charged for.
 */
export const MAX_EXECS = 500;

export class StreamingServer {
  readonly #log: Logger;
  readonly #pending = new Map<string, { session: Pending; expiresAt: number }>();
  #server: Promise<Server> | undefined;
  #runningExecs = 0;

  constructor(log: Logger) {
    this.#log = log;
  }

  async #listen(): Promise<Server> {
    const server = process.getBuiltinModule("node:http").createServer((_, response) => {
      response.writeHead(400, { "content-type": "text/plain" }).end("Upgrade request required\n");
    });
    server.on("upgrade", (request, socket, head) => {
      // A client disconnect is not a server error.
      socket.on("error", () => socket.destroy());
      this.#upgrade(request, socket, head).catch((error: unknown) => {
        this.#log.error("Streaming session failed", error);
        socket.destroy();
      });
    });
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(0, "127.0.0.1", resolve);
    });
    return server;
  }

  /** Starts the server unless it is running. After a failure, the next call tries again. */
  async #port(): Promise<number> {
    this.#server ??= this.#listen().catch((error: unknown) => {
      this.#server = undefined;
      throw error;
    });
    return ((await this.#server).address() as AddressInfo).port;
  }

  async stop(): Promise<void> {
    const server = await this.#server?.catch(() => undefined);
    server?.closeAllConnections();
    server?.close();
    this.#server = undefined;
  }

  exec(request: ExecRequest & Streams): Promise<string> {
    return this.#url({ kind: "exec", request });
  }

  attach(request: AttachRequest & Streams): Promise<string> {
    return this.#url({ kind: "attach", request });
  }

  portForward(request: PortForwardRequest): Promise<string> {
    return this.#url({ kind: "portforward", request });
  }

  async #url(session: Pending): Promise<string> {
    const port = await this.#port();
    const now = performance.now();
    for (const [token, { expiresAt }] of this.#pending)
      if (expiresAt < now) this.#pending.delete(token);
    if (this.#pending.size >= MAX_PENDING)
      throw new RpcError(Code.ResourceExhausted, "maximum number of in-flight requests exceeded");
    const token = randomBytes(24).toString("base64url");
    this.#pending.set(token, { session, expiresAt: now + TOKEN_TTL });
    return `http://127.0.0.1:${port}/${session.kind}/${token}`;
  }

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const [, kind, token = ""] = new URL(request.url ?? "/", "http://localhost").pathname.split(
      "/",
    );
    const pending = this.#pending.get(token);
    this.#pending.delete(token);
    const upgrade = { request, socket, head };
    const { acceptExec, acceptPortForward, rejectUpgrade } = await import(
      "../../rpc/remotecommand/mod.ts"
    );
    if (
      pending === undefined ||
      pending.expiresAt < performance.now() ||
      pending.session.kind !== kind
    ) {
      rejectUpgrade(upgrade, 404, "no such session, or it has expired");
      return;
    }
    const { session } = pending;
    if (session.kind === "portforward") {
      const { servePortForward } = await import("./port-forward.ts");
      return await servePortForward(upgrade, session.request, acceptPortForward);
    }
    const { stdin, stdout, stderr, tty } = session.request;
    const accept = () => acceptExec(upgrade, { stdin, stdout, stderr: stderr && !tty, tty });
    if (session.kind === "attach") {
      const client = await accept();
      return client && (await import("./attach.ts")).serveAttach(client, session.request);
    }
    if (this.#runningExecs >= MAX_EXECS)
      return rejectUpgrade(upgrade, 429, `the node already runs ${MAX_EXECS} exec sessions`);
    this.#runningExecs++;
    // A command that outlives its client must not count toward the limit.
    try {
      const client = await accept();
      if (client)
        await unlessAborted(
          (await import("./exec.ts")).serveExec(client, session.request),
          client.signal,
        ).catch(() => undefined);
    } finally {
      this.#runningExecs--;
    }
  }
}
