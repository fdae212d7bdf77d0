import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { RawMethod } from "./raw.ts";
import type { ServiceImpl } from "./service-impl.ts";
import { MethodStats } from "./stats.ts";

/** A service and its implementation, for createRpcServer. */
export interface Service {
  readonly desc: DescService;
  readonly impl: Record<string, unknown>;
}

export { PreparedMessage, type Reply, type ReplyHandler, raw, rawReply, rawUnary } from "./raw.ts";

/**
 * Pairs a service descriptor generated from proto/ with its implementation. The handlers' types are
 * inferred from the descriptor.
 */
export function service<S extends DescService>(desc: S, impl: ServiceImpl<S>): Service {
  return { desc, impl: impl as Record<string, unknown> };
}

/** The method's :path, "/package.Service/Method". */
export const methodPath = (method: DescMethod): string =>
  `/${method.parent.typeName}/${method.name}`;

export interface BoundMethod {
  readonly method: DescMethod;
  /** A function or a RawMethod; undefined if the method is not implemented. */
  readonly handle: unknown;
  readonly stats: MethodStats;
  readonly clock: Clock;
}

/** @param timed measure how long each call takes */
export function bindMethods(
  services: readonly Service[],
  timed = false,
  clock: Clock = realClock,
): Map<string, BoundMethod> {
  const methods = new Map<string, BoundMethod>();
  for (const { desc, impl } of services) {
    for (const method of desc.methods) {
      const handle = impl[method.localName];
      const bound =
        typeof handle === "function"
          ? handle.bind(impl)
          : handle instanceof RawMethod
            ? handle
            : undefined;
      methods.set(methodPath(method), {
        method,
        handle: bound,
        stats: new MethodStats(timed),
        clock,
      });
    }
  }
  return methods;
}
