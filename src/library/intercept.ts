// A transport whose requests can be delayed, refused and ended from outside.
import type { ApiTransport, ListOptions, Target, WatchOptions } from "../client/transport.ts";

export type Verb = Exclude<keyof ApiTransport, "raw">;

export interface Interceptor {
  /** Runs before each request. What it throws takes the place of the response. */
  before(verb: Verb, target: Target, options?: ListOptions): Promise<void> | void;
  /** Gets a function that ends a watch, with or without an error. The result is called when the watch is over. */
  follow?(target: Target, options: WatchOptions, end: (error: Error | undefined) => void): () => void;
}

export function intercept(transport: ApiTransport, { before, follow }: Interceptor): ApiTransport {
  return {
    get: async (target, ...rest) => {
      await before("get", target);
      return transport.get(target, ...rest);
    },
    list: async (target, options) => {
      await before("list", target, options);
      return transport.list(target, options);
    },
    create: async (target, ...rest) => {
      await before("create", target);
      return transport.create(target, ...rest);
    },
    update: async (target, ...rest) => {
      await before("update", target);
      return transport.update(target, ...rest);
    },
    patch: async (target, ...rest) => {
      await before("patch", target);
      return transport.patch(target, ...rest);
    },
    delete: async (target, ...rest) => {
      await before("delete", target);
      return transport.delete(target, ...rest);
    },
    deleteCollection: async (target, ...rest) => {
      await before("deleteCollection", target);
      return transport.deleteCollection(target, ...rest);
    },
    async *watch(target, options, signal) {
      await before("watch", target, options);
      const ended = new AbortController();
      let failure: Error | undefined;
      const forget = follow?.(target, options, (error) => {
        failure = error;
        ended.abort();
      });
      try {
        yield* transport.watch(target, options, AbortSignal.any([signal, ended.signal]));
      } finally {
        forget?.();
      }
      if (failure) throw failure;
    },
    raw: (path) => transport.raw(path),
  };
}
