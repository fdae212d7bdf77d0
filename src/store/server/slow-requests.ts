// --warning-unary-request-duration.
import { logger } from "../../platform/log.ts";
import type { RpcServer } from "../../rpc/server.ts";

/** Logs each unary call that takes longer than `limit` milliseconds. The calls must be timed. */
export function logSlowRequests(methods: RpcServer["methods"], limit: number): void {
  for (const [path, { method, stats }] of methods) {
    if (method.methodKind !== "unary" || !stats.times) continue;
    stats.times.onObserved = (seconds) => {
      const ms = seconds * 1000;
      if (ms > limit) logger("etcd").warn("Slow request", { method: path, ms });
    };
  }
}
