import type { ApiTransport, Target, WatchOptions } from "./transport.ts";

/**
 * Sends each request through the transport that `current` returns at that moment.
 * @param current its error becomes that of the request
 */
export function forwardingTransport(current: () => ApiTransport): ApiTransport {
  return {
    get: async (...args) => current().get(...args),
    list: async (...args) => current().list(...args),
    create: async (...args) => current().create(...args),
    update: async (...args) => current().update(...args),
    patch: async (...args) => current().patch(...args),
    delete: async (...args) => current().delete(...args),
    deleteCollection: async (...args) => current().deleteCollection(...args),
    async *watch<T>(target: Target, options: WatchOptions, signal: AbortSignal) {
      yield* current().watch<T>(target, options, signal);
    },
    raw: async (path) => current().raw(path),
  };
}
