// --warning-unary-request-duration.
import { logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { Service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";

type Handle = (request: unknown, context: HandlerContext) => unknown;

/** Logs each unary call that takes longer than `limit` milliseconds. 0 leaves the service as it is. */
export function withSlowRequestLog(service: Service, limit: number, clock: Clock): Service {
  if (limit === 0) return service;
  const impl: Record<string, unknown> = {};
  for (const { localName, name, methodKind } of service.desc.methods) {
    const handle = service.impl[localName];
    impl[localName] = typeof handle === "function" ? handle.bind(service.impl) : handle;
    if (typeof handle !== "function" || methodKind !== "unary") continue;
    const run = impl[localName] as Handle;
    const method = `/${service.desc.typeName}/${name}`;
    impl[localName] = async (request: unknown, context: HandlerContext): Promise<unknown> => {
      const start = clock.elapsed();
      try {
        return await run(request, context);
      } finally {
        const ms = clock.elapsed() - start;
        if (ms > limit) logger("etcd").warn("Slow request", { method, ms });
      }
    };
  }
  return { desc: service.desc, impl };
}
