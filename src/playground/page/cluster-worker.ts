// The page's connection to the Web Worker that runs the cluster.
import type { Call, Commands, Reply, ReplyMessage } from "../model/protocol.ts";

export class ClusterWorker {
  /** The milliseconds by which the cluster's clock is ahead of the browser's. */
  clockOffset = 0;
  readonly #worker: Worker;
  readonly #loadFailure = Promise.withResolvers<never>();

  constructor(script: URL) {
    // A worker inherits the page's Content Security Policy only from a blob URL. Otherwise the file
    // host would have to send a header.
    const loader = new Blob([`import ${JSON.stringify(script)};`], { type: "text/javascript" });
    this.#worker = new Worker(URL.createObjectURL(loader), { type: "module", name: "cluster" });
    this.#worker.onerror = ({ message }) =>
      this.#loadFailure.reject(new Error(message || "its scripts could not be loaded"));
  }

  terminate(): void {
    this.#worker.terminate();
  }

  /** Sends a call, and returns the port that receives its replies. */
  #send(call: Call, onReply: (reply: Reply) => void): MessagePort {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }: MessageEvent<ReplyMessage>) => {
      // The worker has answered, so later errors are not failures to load.
      this.#worker.onerror = null;
      this.clockOffset = data.clockOffset;
      if (data.type === "done" || data.type === "error") port1.close();
      onReply(data);
    };
    this.#worker.postMessage(call, [port2]);
    return port1;
  }

  run<Name extends keyof Commands>(
    name: Name,
    ...args: Parameters<Commands[Name]>
  ): ReturnType<Commands[Name]> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    this.#send({ type: "command", name, args }, (reply) => {
      if (reply.type === "done") resolve(reply.result);
      if (reply.type === "error") reject(new Error(reply.message));
    });
    return Promise.race([promise, this.#loadFailure.promise]) as ReturnType<Commands[Name]>;
  }

  /**
   * Sends a request to the cluster's API server. As with the global `fetch`, the body is streamed
   * and the signal cancels it.
   */
  async fetch(path: string, { signal, ...init }: RequestInit): Promise<Response> {
    signal?.throwIfAborted();
    const response = Promise.withResolvers<Response>();
    let chunks: ReadableStreamDefaultController<Uint8Array>;
    const disconnect = (): void => {
      signal?.removeEventListener("abort", onAbort);
      port.onmessage = null;
      port.postMessage("cancel");
      port.close();
    };
    const fail = (error: unknown): void => {
      disconnect();
      response.reject(error);
      chunks.error(error);
    };
    const onAbort = (): void => fail(signal?.reason);
    const body = new ReadableStream<Uint8Array>({
      start(controller) {
        chunks = controller;
      },
      cancel: disconnect,
    });
    const port = this.#send({ type: "fetch", path, init }, (reply) => {
      switch (reply.type) {
        case "head":
          return response.resolve(new Response(reply.status === 204 ? null : body, reply));
        case "chunk":
          return chunks.enqueue(reply.bytes);
        case "error":
          return fail(new Error(reply.message));
        case "done":
          disconnect();
          return chunks.close();
      }
    });
    signal?.addEventListener("abort", onAbort);
    return response.promise;
  }
}
