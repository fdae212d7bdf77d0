// The entry point of the Web Worker: it answers the page's calls.
import type { Call, FetchCall, Reply, ReplyMessage } from "../model/protocol.ts";
import { PlaygroundCluster } from "./cluster.ts";

const cluster = new PlaygroundCluster();

const sendReply = (port: MessagePort, reply: Reply): void =>
  port.postMessage({ ...reply, clockOffset: cluster.clockOffset } satisfies ReplyMessage);

async function streamResponse({ path, init }: FetchCall, port: MessagePort): Promise<void> {
  const controller = new AbortController();
  const { signal } = controller;
  port.onmessage = () => controller.abort();
  const { status, headers, body } = await cluster.fetch(path, { ...init, signal });
  sendReply(port, { type: "head", status, headers: [...headers] });
  await body?.pipeTo(
    new WritableStream({ write: (bytes) => sendReply(port, { type: "chunk", bytes }) }),
    { signal },
  );
}

async function handleCall(call: Call, port: MessagePort): Promise<void> {
  try {
    const result: unknown = await (call.type === "fetch"
      ? streamResponse(call, port)
      : Reflect.apply(cluster[call.name], cluster, call.args));
    sendReply(port, { type: "done", result });
  } catch (error) {
    sendReply(port, { type: "error", message: (error as Error).message });
  } finally {
    port.close();
  }
}

addEventListener(
  "message",
  ({ data, ports }: MessageEvent<Call>) => void handleCall(data, ports[0]!),
);
