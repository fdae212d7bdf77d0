// Authorizes methods while auth is enabled. Those marked "handler" check key permissions
// themselves. Unlisted methods require root.
import type { DescMethod } from "@bufbuild/protobuf";
import { type AlarmRequest, AlarmRequest_AlarmAction } from "../../rpc/gen/etcd/rpc_pb.ts";
import { type RawListener, RawMethod } from "../../rpc/model/raw.ts";
import { methodPath, type Service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { Member } from "../member/member.ts";
import { rpcError } from "../model/rpc-errors.ts";
import type { Authenticator } from "./authenticator.ts";

type Level = "handler" | "anonymous" | "user" | "root";

const levels: Record<string, Level | ((request: never) => Level)> = {
  "/etcdserverpb.KV/Range": "handler",
  "/etcdserverpb.KV/RangeStream": "handler",
  "/etcdserverpb.KV/Put": "handler",
  "/etcdserverpb.KV/DeleteRange": "handler",
  "/etcdserverpb.KV/Txn": "handler",
  "/etcdserverpb.Watch/Watch": "handler",
  "/etcdserverpb.Lease/LeaseGrant": "handler",
  "/etcdserverpb.Lease/LeaseRevoke": "handler",
  "/etcdserverpb.Lease/LeaseKeepAlive": "handler",
  "/etcdserverpb.Lease/LeaseTimeToLive": "handler",
  "/etcdserverpb.Lease/LeaseLeases": "handler",
  "/etcdserverpb.Cluster/MemberList": "user",
  "/etcdserverpb.Maintenance/Status": "user",
  "/etcdserverpb.Maintenance/Alarm": (r: AlarmRequest) =>
    r.action === AlarmRequest_AlarmAction.GET ? "user" : "root",
  // Clients that sign their own tokens need the auth revision.
  "/etcdserverpb.Auth/AuthStatus": "anonymous",
  "/etcdserverpb.Auth/Authenticate": "anonymous",
  "/etcdserverpb.Auth/UserGet": "handler",
  "/etcdserverpb.Auth/RoleGet": "handler",
  "/v3lockpb.Lock/Lock": "handler",
  "/v3lockpb.Lock/Unlock": "handler",
  "/v3electionpb.Election/Campaign": "handler",
  "/v3electionpb.Election/Proclaim": "handler",
  "/v3electionpb.Election/Leader": "handler",
  "/v3electionpb.Election/Observe": "handler",
  "/v3electionpb.Election/Resign": "handler",
};

/**
 * Throws an RpcError unless the caller is root or an authenticated user, as `needed` requires. Only
 * called while auth is enabled.
 */
export async function authorizeCall(
  needed: Level,
  call: HandlerContext,
  member: Member,
  authenticator: Authenticator,
): Promise<void> {
  try {
    const authInfo = await authenticator.authenticate(call);
    if (needed === "root") member.state.auth.requireRoot(authInfo);
    else member.state.auth.requireUser(authInfo);
  } catch (error) {
    throw rpcError(error);
  }
}

type Handle = (request: never, call: HandlerContext) => unknown;

/** Wraps a service's methods with their authorization checks. */
export function withAuthorization(
  service: Service,
  member: Member,
  authenticator: Authenticator,
): Service {
  const impl: Record<string, unknown> = { ...service.impl };
  for (const method of service.desc.methods) {
    const level = levels[methodPath(method)] ?? "root";
    const handle = impl[method.localName];
    if (handle === undefined || level === "handler" || level === "anonymous") continue;
    const check = (request: unknown, call: HandlerContext) =>
      authorizeCall(
        typeof level === "function" ? level(request as never) : level,
        call,
        member,
        authenticator,
      );
    impl[method.localName] = guardedMethod(method, handle, authenticator, check);
  }
  return { desc: service.desc, impl };
}

function guardedMethod(
  method: DescMethod,
  handle: unknown,
  authenticator: Authenticator,
  check: (request: unknown, call: HandlerContext) => Promise<void>,
) {
  if (handle instanceof RawMethod) return guardedRaw(handle, authenticator, check);
  const run = handle as Handle;
  if (method.methodKind === "unary") {
    return (request: never, call: HandlerContext) =>
      authenticator.enabled
        ? check(request, call).then(() => run(request, call))
        : run(request, call);
  }
  if (method.methodKind !== "server_streaming")
    throw new Error(`${methodPath(method)} takes a stream, and has to check by itself`);
  return async function* (request: never, call: HandlerContext) {
    if (authenticator.enabled) await check(request, call);
    yield* run(request, call) as AsyncIterable<unknown>;
  };
}

/**
 * Wraps a raw method that takes one request message. The message is buffered until the caller has
 * been authorized.
 */
function guardedRaw(
  method: RawMethod,
  authenticator: Authenticator,
  check: (request: unknown, call: HandlerContext) => Promise<void>,
): RawMethod {
  return new RawMethod((call) => {
    if (!authenticator.enabled) return method.open(call);
    let request: Uint8Array | undefined;
    let inner: RawListener | undefined;
    return {
      message: (bytes) => {
        request = bytes;
      },
      requestsEnd: async () => {
        await check(request, call);
        if (call.finished) return;
        inner = method.open(call);
        inner.message(request!);
        await inner.requestsEnd?.();
      },
      drained: () => inner?.drained?.(),
      canceled: (error) => inner?.canceled?.(error),
    };
  });
}

/**
 * Dispatches each call to `withAuth` while auth is enabled, and otherwise to the faster
 * `withoutAuth`.
 */
export function switchOnAuth(
  withoutAuth: Service,
  withAuth: Service,
  authenticator: Authenticator,
): Service {
  const impl: Record<string, unknown> = { ...withoutAuth.impl };
  for (const [name, checked] of Object.entries(withAuth.impl)) {
    const fast = impl[name];
    if (!(fast instanceof RawMethod && checked instanceof RawMethod))
      throw new Error(`${name} has no two forms`);
    impl[name] = new RawMethod((call) => (authenticator.enabled ? checked : fast).open(call));
  }
  return { desc: withoutAuth.desc, impl };
}
