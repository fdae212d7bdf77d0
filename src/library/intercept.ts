// Wraps a transport with hooks that can delay or fail its requests and terminate its watches.

import type { WatchSource } from "../apiserver/faults/delayed-reader.ts";
import type { RegisteredWatch } from "../apiserver/faults/injector.ts";
import { logTarget } from "../client/path.ts";
import type {
  ApiTransport,
  ListOptions,
  Target,
  WatchEvent,
  WatchOptions,
} from "../client/transport.ts";
import { stringifyJson } from "../platform/bigint-json.ts";

export type Verb = Exclude<keyof ApiTransport, "raw" | "logs" | "deletesWithStatus">;

export interface RequestDetails {
  /** Of a list or a watch. */
  readonly options?: ListOptions | undefined;
  /** Of a create. */
  readonly body?: unknown;
}

export interface Interceptor {
  /** Runs before each request. If it throws, the request fails with that error. */
  before(verb: Verb, target: Target, details?: RequestDetails): Promise<void> | void;
  /**
   * Runs after a write has succeeded. If it throws, the caller gets that error instead of the
   * response.
   */
  after?(verb: Verb, target: Target, details?: RequestDetails): Promise<void>;
  /**
   * Intercepts a watch. `end` terminates it, optionally with an error.
   */
  interceptWatch?<T>(
    target: Target,
    options: WatchOptions,
    source: WatchSource<T>,
    end: (error: Error | undefined) => void,
  ): RegisteredWatch<T>;
}

export function intercept(
  transport: ApiTransport,
  { before, after, interceptWatch }: Interceptor,
): ApiTransport {
  const write = async <T>(
    verb: Verb,
    target: Target,
    send: () => Promise<T>,
    body?: unknown,
  ): Promise<T> => {
    await before(verb, target, { body });
    const response = await send();
    await after?.(verb, target, { body });
    return response;
  };
  return {
    get: async (target, ...rest) => {
      await before("get", target);
      return transport.get(target, ...rest);
    },
    list: async (target, options) => {
      await before("list", target, { options });
      return transport.list(target, options);
    },
    create: (target, body, ...rest) =>
      write("create", target, () => transport.create(target, body, ...rest), body),
    update: (target, ...rest) => write("update", target, () => transport.update(target, ...rest)),
    patch: (target, ...rest) => write("patch", target, () => transport.patch(target, ...rest)),
    delete: (target, ...rest) => write("delete", target, () => transport.delete(target, ...rest)),
    deleteCollection: (target, ...rest) =>
      write("deleteCollection", target, () => transport.deleteCollection(target, ...rest)),
    async *watch<T>(target: Target, options: WatchOptions, signal: AbortSignal) {
      await before("watch", target, { options });
      if (!interceptWatch) return yield* transport.watch<T>(target, options, signal);
      const abortController = new AbortController();
      let failure: Error | undefined;
      const events = transport
        .watch<T>(target, options, AbortSignal.any([signal, abortController.signal]))
        [Symbol.asyncIterator]();
      const next = async () => (await events.next()).value as WatchEvent<T> | undefined;
      const sizeOf = (event: WatchEvent<T>): number => stringifyJson(event).length;
      const intercepted = interceptWatch(target, options, { next, sizeOf }, (error) => {
        failure = error;
        abortController.abort();
      });
      try {
        for (let event = await intercepted.next(); event; event = await intercepted.next())
          yield event;
      } finally {
        intercepted.unregister();
        abortController.abort();
        await events.return?.();
      }
      if (failure) throw failure;
    },
    async *logs(request, signal) {
      await before("get", logTarget(request));
      yield* transport.logs!(request, signal);
    },
    raw: (path) => transport.raw(path),
  };
}
