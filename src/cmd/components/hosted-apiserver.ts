// Runs envtest's API server in etcd's process, where it calls the store directly. This is the etcd
// side of envtest/relay-protocol.ts.
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { dirname } from "node:path";
import type { ApiServer } from "../../apiserver/mod.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { Component } from "../../platform/component.ts";
import { logger, pinLogger, setLogWriter } from "../../platform/log.ts";
import { restoreJitAfter } from "../../platform/runtime/jit.ts";
import type { Store } from "../../store/mod.ts";
import { describeFailure } from "../model/failure.ts";
import { parseFlags } from "../model/flags.ts";
import type { ApiServerLifecycle } from "./apiserver-lifecycle.ts";
import {
  hostSocketPath,
  isPrivateDirectory,
  processContext,
  type RelayMessage,
  receiveMessages,
  type StartMessage,
  sendMessage,
} from "./envtest/relay-protocol.ts";
import { HostedStoreClient } from "./envtest/store-client.ts";

/**
 * Matches arguments that use the relay's own file descriptors, such as --audit-log-path=-, or that
 * read flags from a file.
 */
const NEEDS_OWN_PROCESS = /(^|=)(-$|\/dev\/(std|fd)|\/proc\/)|^--(config|version)(=|$)/;

export interface ApiServerHost {
  /** Call once the store runs. An API server that has connected waits for this. */
  start(): void;
  /** Call before the store stops. */
  stop(): void;
}

/**
 * Offers to run the first API server that is started for this store. Later ones run in their own
 * processes, so that none inherits another's metrics or caches.
 *
 * @returns once the socket listens; undefined if the store cannot host an API server
 */
export async function hostApiServer(
  store: Store,
  listenUrls: readonly { url: string }[],
): Promise<ApiServerHost | undefined> {
  const path = hostSocketPath(listenUrls.map(({ url }) => url).join());
  if (!path) return undefined;
  const logFailure = (error: unknown) =>
    logger("etcd").info("Cannot run the API server in this process", { err: error }, 2);
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    if (!isPrivateDirectory(dirname(path)))
      throw new Error(`other users can access ${dirname(path)}`);
    // An etcd that was killed may have left its socket.
    rmSync(path, { force: true });
  } catch (error) {
    logFailure(error);
    return undefined;
  }
  const started = Promise.withResolvers<void>();
  let hosted: HostedApiServer | undefined;
  const listener = createServer((socket) => {
    if (hosted) return void socket.destroy();
    hosted = new HostedApiServer(store, socket, started.promise);
    listener.close();
  });
  listener.on("error", logFailure).listen(path);
  await Promise.allSettled([once(listener, "listening")]);
  return {
    start() {
      started.resolve();
      void preloadApiServer();
    },
    stop() {
      if (hosted) hosted.kill();
      else listener.close();
    },
  };
}

/**
 * Loads the API server's code. envtest polls each program every 100 ms, so the server should be
 * able to start within one interval.
 */
async function preloadApiServer(): Promise<void> {
  await Promise.all([
    import("./apiserver.ts"),
    import("./envtest/server.ts"),
    import("../../apiserver/sockets.ts"),
    import("../../client/etcd/grpc.ts"),
  ]);
}

/** The API server of one relay. It ends when the relay's connection closes. */
class HostedApiServer implements ApiServerLifecycle {
  readonly store: StoreClient;
  readonly #etcd: Store;
  readonly #relay: Socket;
  readonly #stopRequested = Promise.withResolvers<void>();
  #server: ApiServer | undefined;

  constructor(etcd: Store, relay: Socket, etcdStarted: Promise<void>) {
    this.store = new HostedStoreClient(etcd);
    this.#etcd = etcd;
    this.#relay = relay;
    void receiveMessages<RelayMessage>(relay, (message) => {
      if (message.type === "start") void etcdStarted.then(() => this.#serve(message));
      else this.#stopRequested.resolve();
    }).then(() => this.kill());
  }

  waitForShutdown(): Promise<void> {
    return this.#stopRequested.promise;
  }

  async run(component: Component, server: ApiServer): Promise<number> {
    this.#server = server;
    const started = component.start().then(() => restoreJitAfter(0));
    try {
      await Promise.race([started, this.waitForShutdown()]);
      await this.waitForShutdown();
    } finally {
      await component.stop();
      // An interrupted start may still open the port, and this process does not exit to release it.
      void Promise.allSettled([started]).then(() => server.closeConnections());
    }
    return 0;
  }

  /**
   * Has the effect of SIGKILL on a separate process: the server's connections close at once, and it
   * writes and logs nothing more.
   */
  kill(): void {
    this.#relay.destroy();
    void this.store.close();
    void this.#server?.closeConnections();
    this.#stopRequested.resolve();
  }

  async #serve(request: StartMessage): Promise<void> {
    const code = await this.#runCommand(request).catch((error: unknown) => {
      const failure = describeFailure(error);
      sendMessage(this.#relay, { type: "stderr", text: failure.text });
      return failure.code;
    });
    if (code !== undefined) sendMessage(this.#relay, { type: "exit", code });
    this.#relay.end();
  }

  /**
   * Resolves with the exit code, or with undefined if the server would behave differently here than
   * in the relay's process.
   */
  async #runCommand({ args, context }: StartMessage): Promise<number | undefined> {
    if (context !== processContext() || args.some((arg) => NEEDS_OWN_PROCESS.test(arg)))
      return undefined;
    // The in-process client would bypass etcd's authentication.
    if (this.#etcd.member.state.auth.enabled) return undefined;
    const command = (await import("./apiserver.ts")).apiServerCommand(this);
    const parsed = parseFlags(command, args);
    if (parsed.help || String(parsed.values["etcd-servers"]) !== this.#etcd.address)
      return undefined;
    pinLogger("etcd");
    setLogWriter((text) => sendMessage(this.#relay, { type: "stderr", text }));
    return (await command.run(parsed.values, parsed.args, parsed.given)) ?? 0;
  }
}
