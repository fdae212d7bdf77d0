// The checks of etcd's server/etcdserver/api/v3rpc/interceptor.go. Learners serve few methods, and
// require-leader calls fail without a leader.

import { type Timer, UNREF } from "../../platform/time/clock.ts";
import { Maintenance, RangeRequestSchema } from "../../rpc/gen/etcd/rpc_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { type RawCall, RawMethod } from "../../rpc/model/raw.ts";
import type { Service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { Member } from "../member/member.ts";
import { rpcError } from "../model/rpc-errors.ts";
import { Refused } from "../mvcc/errors.ts";

/** The metadata key of require-leader calls. */
const HAS_LEADER = "hasleader";
/** Require-leader streams end after this many election timeouts without a leader. */
const MAX_NO_LEADER_ELECTIONS = 3;

const noLeader = () => rpcError(new Refused("no-leader"));
const notForLearner = () => rpcError(new Refused("not-for-learner"));

const wantsLeader = (context: HandlerContext) => context.requestHeaders.get(HAS_LEADER) === "true";

/**
 * A learner serves `serializableMethods` only for serializable requests, and always serves
 * `learnerMethods`.
 */
const serializableMethods = new Set(["Range"]);
const learnerMethods = new Set(["Status", "Snapshot"]);

type Handle = (request: unknown, context: HandlerContext) => unknown;

/** Ends require-leader streams once there has been no leader for several election timeouts. */
export class LeaderLossMonitor {
  readonly #member: Member;
  readonly #timeout: number;
  readonly #streams = new Set<() => void>();
  #timer: Timer | undefined;

  /** @param election milliseconds of an election timeout */
  constructor(member: Member, election: number) {
    this.#member = member;
    this.#timeout = MAX_NO_LEADER_ELECTIONS * election;
    member.leaderChangeListeners.add(() => this.#updateTimer());
  }

  /**
   * Registers a callback for the loss of the leader, and returns a function that unregisters it.
   */
  add(leaderLost: () => void): () => void {
    this.#streams.add(leaderLost);
    this.#updateTimer();
    return () => this.#streams.delete(leaderLost);
  }

  #updateTimer(): void {
    const leaderLost = this.#member.consensus.leader === 0n && this.#streams.size > 0;
    if (leaderLost)
      this.#timer ??= this.#member.clock.after(this.#timeout, () => this.#end(), UNREF);
    else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  #end(): void {
    this.#timer = undefined;
    const streams = [...this.#streams];
    this.#streams.clear();
    for (const leaderLost of streams) leaderLost();
  }
}

export function withLeaderChecks(
  service: Service,
  member: Member,
  monitor: LeaderLossMonitor,
): Service {
  const impl: Record<string, unknown> = {};
  for (const method of service.desc.methods) {
    const handle = service.impl[method.localName];
    const { name } = method;
    const streams = method.methodKind !== "unary";
    const takesStream =
      method.methodKind === "bidi_streaming" || method.methodKind === "client_streaming";
    const checkLearner = (serializable: () => boolean) => {
      if (!member.isLearner || (learnerMethods.has(name) && service.desc === Maintenance)) return;
      if (!(serializableMethods.has(name) && serializable())) throw notForLearner();
    };
    const checkLeader = (context: HandlerContext) => {
      if (member.consensus.leader === 0n && wantsLeader(context)) throw noLeader();
    };
    if (handle instanceof RawMethod) {
      impl[method.localName] = new RawMethod((call) => {
        checkLeader(call);
        if (!serializableMethods.has(name)) checkLearner(() => false);
        const listener = handle.open(call);
        if (streams)
          return wantsLeader(call)
            ? cancelOnLeaderLoss(call, listener, monitor, name === "Watch")
            : listener;
        if (!serializableMethods.has(name) || !member.isLearner) return listener;
        return {
          ...bind(listener),
          message(request) {
            checkLearner(() => fromBinary(RangeRequestSchema, request).serializable);
            listener.message(request);
          },
        };
      });
    } else if (typeof handle === "function") {
      const run = handle.bind(service.impl) as Handle;
      const check = (request: unknown, context: HandlerContext) => {
        checkLeader(context);
        checkLearner(
          () => !takesStream && (request as { serializable?: boolean }).serializable === true,
        );
      };
      impl[method.localName] = streams
        ? async function* (request: unknown, context: HandlerContext) {
            check(request, context);
            const responses = run(request, context) as AsyncIterable<unknown>;
            if (wantsLeader(context)) yield* untilLeaderLoss(responses, monitor);
            else yield* responses;
          }
        : (request: unknown, context: HandlerContext) => {
            check(request, context);
            return run(request, context);
          };
    }
  }
  return { desc: service.desc, impl };
}

type Listener = ReturnType<RawMethod["open"]>;

/** Binds a listener's methods, so that a class instance can be spread. */
function bind(listener: Listener): Listener {
  return {
    message: (request) => listener.message(request),
    requestsEnd: () => listener.requestsEnd?.(),
    drained: () => listener.drained?.(),
    canceled: (error) => listener.canceled?.(error),
  };
}

/** @param outlivesRequests whether the call goes on after a half-close until it is canceled */
function cancelOnLeaderLoss(
  call: RawCall,
  listener: Listener,
  monitor: LeaderLossMonitor,
  outlivesRequests: boolean,
): Listener {
  const error = noLeader() as Parameters<NonNullable<Listener["canceled"]>>[0];
  const unsubscribe = monitor.add(() => {
    if (call.finished) return;
    call.end(error);
    listener.canceled?.(error);
  });
  return {
    ...bind(listener),
    async requestsEnd() {
      if (!outlivesRequests) unsubscribe();
      await listener.requestsEnd?.();
    },
    canceled(reason) {
      unsubscribe();
      listener.canceled?.(reason);
    },
  };
}

async function* untilLeaderLoss(
  responses: AsyncIterable<unknown>,
  monitor: LeaderLossMonitor,
): AsyncGenerator<unknown> {
  const leaderLost = Promise.withResolvers<never>();
  leaderLost.promise.catch(() => {});
  const unsubscribe = monitor.add(() => leaderLost.reject(noLeader()));
  const iterator = responses[Symbol.asyncIterator]();
  try {
    for (;;) {
      const { value, done } = await Promise.race([iterator.next(), leaderLost.promise]);
      if (done) return;
      yield value;
    }
  } finally {
    unsubscribe();
    // Not awaited: if the handler is waiting for the next request message, return() does not
    // resolve until the RPC ends.
    iterator.return?.().catch(() => {});
  }
}
