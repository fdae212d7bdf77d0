// Watch: one watch on a stream of its own.
import { HEARTBEAT_INTERVAL } from "../../client/grpc-web/watch-stream-limits.ts";
import {
  type WatchRequest,
  WatchRequestSchema,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import type { RawCall, RawListener, RawMessage } from "../../rpc/model/raw.ts";
import { codecFor } from "./codecs.ts";
import { NO_WATCH_ID, WatchMessages } from "./watch-messages.ts";
import { decodeRequest, type RunWatch } from "./watch-streams.ts";

/** An event without fields. */
const HEARTBEAT = new Uint8Array();

export class WatchCall implements RawListener {
  readonly #call: RawCall;
  readonly #runWatch: RunWatch;
  #request: WatchRequest | undefined;
  /** Pending while the client does not read. */
  #congestion: PromiseWithResolvers<void> | undefined;

  constructor(call: RawCall, runWatch: RunWatch) {
    this.#call = call;
    this.#runWatch = runWatch;
  }

  message(request: Uint8Array): void {
    this.#request = decodeRequest(WatchRequestSchema, request);
  }

  async requestsEnd(): Promise<void> {
    const request = this.#request!;
    const messages = new WatchMessages(codecFor(request.encoding), NO_WATCH_ID, this.#send);
    const beat = (): void => {
      if (!this.#congestion) this.#send(HEARTBEAT);
    };
    const heartbeat = request.heartbeats ? setInterval(beat, HEARTBEAT_INTERVAL) : undefined;
    try {
      await this.#runWatch(this.#call, request, {
        opened() {},
        write: (chunk) => {
          messages.write(chunk);
          return this.#congestion?.promise;
        },
      });
    } finally {
      clearInterval(heartbeat);
    }
    this.#call.end();
  }

  drained(): void {
    this.#congestion?.resolve();
    this.#congestion = undefined;
  }

  canceled(): void {
    this.drained();
  }

  readonly #send = (message: RawMessage): void => {
    if (!this.#call.send(message)) this.#congestion ??= Promise.withResolvers();
  };
}
