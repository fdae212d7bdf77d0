// The base of the streaming protocols: a byte channel to a peer, and the streams that are
// multiplexed over it.

/** A bidirectional connection: a socket, or the binary messages of a WebSocket. */
export interface ByteChannel {
  /** Begins to read. Called once. */
  start(events: ChannelEvents): void;
  /**
   * Returns false under backpressure: wait for `drain`. `data` is not copied, so it must not be
   * changed afterwards.
   */
  write(data: Uint8Array): boolean;
  /** Closes the channel after flushing it. */
  end(): void;
  destroy(): void;
  pause(): void;
  resume(): void;
}

export interface ChannelEvents {
  data(chunk: Uint8Array): void;
  drain(): void;
  /** Both directions are closed. Called once. */
  closed(error: Error | undefined): void;
}

/** A bidirectional stream that supports half-close. */
export interface ByteStream {
  /** The peer's data. It ends when the peer half-closes, and throws on a reset. */
  readonly readable: AsyncIterable<Uint8Array>;
  /**
   * Returns a promise under backpressure. Await it before writing more. `data` must not be changed
   * afterwards.
   */
  write(data: Uint8Array): Promise<void> | undefined;
  /** Half-closes the stream. */
  end(): void;
  /** Aborts both directions. */
  reset(): void;
}

/** Copies `from` to `to`, and then ends `to`. */
export async function copy(from: AsyncIterable<Uint8Array>, to: ByteStream): Promise<void> {
  for await (const chunk of from) {
    const wait = to.write(chunk);
    if (wait) await wait;
  }
  to.end();
}
