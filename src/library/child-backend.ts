// Clusters that run in a child process on Bun, for runtimes that cannot run the control plane.
// All clusters of a program share one child, so only the first one waits for it to load.

import { resolve } from "node:path";
import type { LocalWebhook } from "../apiserver/model/local-webhooks.ts";
import type { CheckReport } from "../check/model/report.ts";
import type { CheckRequest } from "../check/model/request.ts";
import type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import type { ApiTransport, Target, WatchEvent, WatchOptions } from "../client/transport.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { Connection } from "./child-connection.ts";
import type { Call, ClockStep, Progress, WebhookCall } from "./child-protocol.ts";

/** The cluster's clock leads each advance, and gives the timers of this process their turns. */
class MirroredClock extends OffsetClock {
  readonly #connection: Connection;
  readonly #cluster: number;

  constructor(connection: Connection, cluster: number) {
    super();
    this.#connection = connection;
    this.#cluster = cluster;
  }

  protected override runTimers(ms: number, signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted) return Promise.resolve();
    const cluster = this.#cluster;
    const follow = (progress: Progress): void => {
      const { offset, remaining } = (progress as { event: ClockStep }).event;
      this.jumpTo(offset);
      if (remaining === undefined) return;
      void this.takeTurn(remaining)
        .then((delay) => this.#connection.call({ method: "endTurn", args: [cluster, delay] }))
        // The advance reports that the child has exited.
        .catch(() => undefined);
    };
    return this.#connection.call({ cluster, method: "advance", args: [ms] }, follow, signal);
  }
}

/** Beyond this, the child holds events back, and treats the reader as any slow watcher. */
const MAX_UNREAD = 1000;

/** Yields the events of a watch, or the text of a log. */
async function* stream<T>(
  connection: Connection,
  call: Call,
  opened: WatchOptions["opened"],
  signal: AbortSignal,
): AsyncIterable<T> {
  if (signal.aborted) return;
  const abortController = new AbortController();
  const abort = () => abortController.abort();
  signal.addEventListener("abort", abort);
  let events: T[] = [];
  let hasEnded = false;
  let wake = () => {};
  let resume: (() => void) | undefined;
  const finish = () => {
    hasEnded = true;
    wake();
  };
  const finalReply = connection.call(
    call,
    (progress, setPaused) => {
      if ("opened" in progress) return opened?.();
      if (events.push(progress.event as T) === MAX_UNREAD) {
        setPaused(true);
        resume = () => setPaused(false);
      }
      wake();
    },
    abortController.signal,
  );
  finalReply.then(finish, finish);
  try {
    while (!hasEnded || events.length > 0) {
      if (events.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      const batch = events;
      events = [];
      resume?.();
      resume = undefined;
      for (const event of batch) {
        if (signal.aborted) return;
        yield event;
      }
    }
    if (!signal.aborted) await finalReply;
  } finally {
    signal.removeEventListener("abort", abort);
    abort();
  }
}

class ChildBackend implements Backend {
  readonly clock: OffsetClock;
  readonly #connection: Connection;
  readonly #cluster: number;
  readonly #release: () => void;
  readonly #stopped = new AbortController();

  constructor(connection: Connection, cluster: number) {
    this.#connection = connection;
    this.#cluster = cluster;
    this.clock = new MirroredClock(connection, cluster);
    this.#release = connection.keepAlive();
  }

  #call<T>(method: string, ...args: unknown[]): Promise<T> {
    return this.#connection.call({ cluster: this.#cluster, method, args });
  }

  transport(user: string, ...groups: string[]): ApiTransport {
    const callOf = (method: keyof ApiTransport, args: unknown[]): Call => ({
      cluster: this.#cluster,
      as: [user, ...groups],
      method,
      args,
    });
    const forward =
      (method: keyof ApiTransport) =>
      <T>(...args: unknown[]) =>
        this.#connection.call<T>(callOf(method, args));
    return {
      get: forward("get"),
      list: forward("list"),
      create: forward("create"),
      update: forward("update"),
      patch: forward("patch"),
      delete: forward("delete"),
      deleteCollection: forward("deleteCollection"),
      raw: forward("raw"),
      watch: <T>(target: Target, { opened, ...options }: WatchOptions, signal: AbortSignal) =>
        stream<WatchEvent<T>>(this.#connection, callOf("watch", [target, options]), opened, signal),
      logs: (request, signal) =>
        stream<string>(this.#connection, callOf("logs", [request]), undefined, signal),
    };
  }

  kubeconfig(): Promise<string> {
    return this.#call("kubeconfig");
  }

  serveWebhooks(service: string, answer: LocalWebhook): Promise<void> {
    const registered = Promise.withResolvers<void>();
    const call = { cluster: this.#cluster, method: "serveWebhooks", args: [service] };
    const calls = stream<WebhookCall>(
      this.#connection,
      call,
      registered.resolve,
      this.#stopped.signal,
    );
    const relay = async (): Promise<void> => {
      for await (const { id, path, body } of calls)
        answer(path, body)
          .then(
            (text) => this.#call("answerWebhook", id, { text }),
            (error: Error) => this.#call("answerWebhook", id, { error: error.message }),
          )
          // The cluster has stopped, so the webhook's response has no receiver.
          .catch(() => undefined);
    };
    relay().catch(registered.reject);
    return registered.promise;
  }

  addFault(rule: FaultRule): Promise<InjectedFault> {
    return this.#call("addFault", rule);
  }

  listFaults(): Promise<InjectedFault[]> {
    return this.#call("listFaults");
  }

  removeFault(id: number): Promise<void> {
    return this.#call("removeFault", id);
  }

  clearFaults(): Promise<void> {
    return this.#call("clearFaults");
  }

  async clone(): Promise<Backend> {
    const clone = new ChildBackend(this.#connection, await this.#call("clone"));
    clone.clock.jumpTo(this.clock.offset);
    return clone;
  }

  async stop(): Promise<void> {
    try {
      if (!this.#connection.isClosed) await this.#call("stop");
    } finally {
      this.#stopped.abort();
      this.#release();
    }
  }
}

let shared: Connection | undefined;

function sharedConnection(): Connection {
  if (!shared || shared.isClosed) shared = new Connection();
  return shared;
}

/** Like `startBackend` in in-process.ts, but starts the cluster in the shared child process. */
export async function startBackend(options: ClusterOptions): Promise<Backend> {
  const connection = sharedConnection();
  // Resolve a relative path here, because this process may have changed its working directory since
  // it spawned the child.
  const from = options.from?.includes("/") ? resolve(options.from) : options.from;
  return new ChildBackend(
    connection,
    await connection.call({ method: "start", args: [{ ...options, from }] }),
  );
}

/** Like `startCheck` in in-process.ts, but runs the check in the shared child process. */
export async function startCheck(
  request: CheckRequest,
  signal?: AbortSignal,
): Promise<CheckReport> {
  try {
    return await sharedConnection().call({ method: "check", args: [request] }, undefined, signal);
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  }
}
