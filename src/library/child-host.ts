// The child process that runs the clusters of a Node.js program, on Bun. It exits when its standard
// input closes, which happens whenever the parent exits, even on SIGKILL.
import { once } from "node:events";
import type { CheckRequest } from "../check/model/request.ts";
import type { LogRequest, Target, WatchOptions } from "../client/transport.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import {
  type Call,
  encode,
  encodeError,
  type Reply,
  type Request,
  readMessages,
} from "./child-protocol.ts";
import { startBackend, startCheck } from "./in-process.ts";
import { ParentFollower } from "./parent-follower.ts";

const clusters = new Map<number, Backend>();
/** The watches, logs and checks that are running, by the ID of their request. */
const cancelable = new Map<number, AbortController>();

/** The watches and logs whose reader is behind. */
const paused = new Map<number, PromiseWithResolvers<void>>();

/** The parent as a follower of each cluster whose clock it is advancing. */
const followers = new Map<number | undefined, ParentFollower>();
/** The cluster of each running request. */
const clusterOfRequest = new Map<number, number | undefined>();

const write = (reply: Reply): void => void process.stdout.write(encode(reply));

function send(reply: Reply): void {
  followers.get(clusterOfRequest.get(reply.id))?.beforeMessage();
  write(reply);
}

const invoke = (object: object, method: string, args: readonly unknown[]): unknown =>
  (object as Record<string, (...args: readonly unknown[]) => unknown>)[method]!(...args);

async function stream(id: number, backend: Backend, { as, method, args }: Call): Promise<void> {
  const transport = backend.transport(...as!);
  const end = new AbortController();
  cancelable.set(id, end);
  try {
    const opened = () => send({ id, opened: true });
    const events =
      method === "logs"
        ? transport.logs!(args[0] as LogRequest, end.signal)
        : transport.watch(args[0] as Target, { ...(args[1] as WatchOptions), opened }, end.signal);
    for await (const event of events) {
      send({ id, event });
      if (paused.has(id)) await paused.get(id)!.promise;
    }
  } finally {
    cancelable.delete(id);
    paused.delete(id);
  }
}

function setPaused(id: number, isPaused: boolean): void {
  paused.get(id)?.resolve();
  if (isPaused && cancelable.has(id)) paused.set(id, Promise.withResolvers());
  else paused.delete(id);
}

async function check(id: number, request: CheckRequest): Promise<unknown> {
  const end = new AbortController();
  cancelable.set(id, end);
  try {
    return await startCheck(request, end.signal);
  } finally {
    cancelable.delete(id);
  }
}

async function advance(id: number, cluster: number, ms: number): Promise<void> {
  const { clock } = clusters.get(cluster)!;
  const end = new AbortController();
  using follower = new ParentFollower(clock, (event) => write({ id, event }));
  cancelable.set(id, end);
  followers.set(cluster, follower);
  try {
    await clock.advanceWith(follower, ms, end.signal);
  } finally {
    cancelable.delete(id);
    followers.delete(cluster);
  }
}

/** The webhook calls that wait for the parent's answer. */
const webhookCalls = new Map<number, PromiseWithResolvers<string>>();
let lastWebhookCall = 0;

/** Resolves when the parent cancels the request. */
async function relayWebhooks(id: number, backend: Backend, service: string): Promise<void> {
  const end = new AbortController();
  cancelable.set(id, end);
  const ended = once(end.signal, "abort");
  await backend.serveWebhooks(service, (path, body) => {
    const answer = Promise.withResolvers<string>();
    webhookCalls.set(++lastWebhookCall, answer);
    send({ id, event: { id: lastWebhookCall, path, body } });
    return answer.promise;
  });
  send({ id, opened: true });
  await ended;
  cancelable.delete(id);
}

function answerWebhook(call: number, { text, error }: { text?: string; error?: string }): void {
  if (text === undefined) webhookCalls.get(call)?.reject(new Error(error));
  else webhookCalls.get(call)?.resolve(text);
  webhookCalls.delete(call);
}

/** A new cluster gets the ID of the request that made it. */
function register(id: number, backend: Backend): number {
  backend.onWarning = (warning) => send({ id, warning });
  clusters.set(id, backend);
  return id;
}

async function perform(id: number, call: Call): Promise<unknown> {
  const { cluster, as, method, args } = call;
  if (method === "check") return check(id, args[0] as CheckRequest);
  if (method === "endTurn") return followers.get(args[0] as number)?.endTurn(args[1] as number);
  if (cluster === undefined) return register(id, await startBackend(args[0] as ClusterOptions));
  const backend = clusters.get(cluster);
  if (!backend) throw new Error("the cluster is stopped");
  if (as)
    return method === "watch" || method === "logs"
      ? stream(id, backend, call)
      : invoke(backend.transport(...as), method, args);
  if (method === "serveWebhooks") return relayWebhooks(id, backend, args[0] as string);
  if (method === "answerWebhook") return answerWebhook(args[0] as number, args[1] as object);
  if (method === "advance") return advance(id, cluster, args[0] as number);
  if (method === "clone") return register(id, await backend.clone());
  if (method === "stop") clusters.delete(cluster);
  return invoke(backend, method, args);
}

/** Milliseconds that clusters have to remove their files when the process ends. */
const STOP_TIMEOUT = 5000;

function exit(): void {
  setTimeout(() => process.exit(1), STOP_TIMEOUT);
  void Promise.allSettled([...clusters.values()].map((backend) => backend.stop())).then(() =>
    process.exit(0),
  );
  clusters.clear();
}

readMessages<Request>(process.stdin, ({ id, call, isPaused }) => {
  if (!call) {
    if (isPaused === undefined) cancelable.get(id)?.abort();
    return setPaused(id, isPaused === true);
  }
  clusterOfRequest.set(id, call.cluster);
  void perform(id, call)
    .then(
      (value) => send({ id, value }),
      (error: unknown) => send({ id, error: encodeError(error) }),
    )
    .finally(() => clusterOfRequest.delete(id));
});
process.stdin.once("end", exit);
process.once("SIGTERM", exit);
// Ignore write errors. They mean that the parent has exited, so stdin is about to close and trigger
// the shutdown.
process.stdout.on("error", () => {});
