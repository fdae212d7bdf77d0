// Buffers a request's body and trailers until the request is authorized. Flow control bounds the
// buffer, because no data is consumed.
import type { StreamFailure, StreamListener } from "../../rpc/model/stream.ts";

export class BufferedRequest implements StreamListener {
  #events: ((listener: StreamListener) => void)[] | undefined = [];
  #listener: StreamListener | undefined;
  readonly #onCanceled: (error: Error) => void;

  /** @param onCanceled is called if the client disconnects before `resume` */
  constructor(onCanceled: (error: Error) => void) {
    this.#onCanceled = onCanceled;
  }

  /**
   * Does nothing if the client has disconnected. @param proceed returns the listener for the
   * request, or nothing to discard it
   */
  resume(proceed: () => StreamListener | undefined): void {
    const events = this.#events;
    if (!events) return;
    this.#events = undefined;
    const listener = proceed();
    this.#listener = listener;
    if (listener) for (const event of events) event(listener);
  }

  data(data: Uint8Array, end: boolean): void {
    this.#events?.push((listener) => listener.data(data, end));
    this.#listener?.data(data, end);
  }

  headers(trailers: readonly string[], end: boolean): void {
    this.#events?.push((listener) => listener.headers(trailers, end));
    this.#listener?.headers(trailers, end);
  }

  drain(): void {
    this.#listener?.drain?.();
  }

  failed(failure: StreamFailure): void {
    this.#listener?.failed(failure);
    if (!this.#events) return;
    this.#events = undefined;
    this.#onCanceled(failure.error);
  }
}
