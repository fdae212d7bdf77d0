// Serves a member over etcd's gRPC API.

import { createRequire } from "node:module";
import { lacksRequire } from "../../platform/program.ts";
import { HealthStatus } from "../../rpc/health.ts";
import type { Address, TlsServerOptions } from "../../rpc/model/types.ts";
import {
  createRpcServer,
  type Refusal,
  type RpcListener,
  type RpcServer,
} from "../../rpc/server.ts";
import type { Gateway } from "../../rpc/web/gateway/routes.ts";
import type { Member } from "../member/member.ts";
import type { StoreSettings } from "../member/settings.ts";
import { type ListenAddress, listenAt } from "../model/listen-error.ts";
import { logRejectedConnection } from "../model/rejected.ts";
import { authService } from "./auth.ts";
import { Authenticator, type AuthOptions } from "./authenticator.ts";
import { clusterService } from "./cluster.ts";
import type { ServerContext } from "./context.ts";
import { electionService } from "./election.ts";
import { authorizeCall, switchOnAuth, withAuthorization } from "./guard.ts";
import { kvService } from "./kv.ts";
import { authorizedKvService } from "./kv-auth.ts";
import { LeaderLossMonitor, withLeaderChecks } from "./leadership.ts";
import { leaseService } from "./lease.ts";
import { lockService } from "./lock.ts";
import { maintenanceService } from "./maintenance.ts";
import { logSlowRequests } from "./slow-requests.ts";
import { StartupGate, withStartupGate } from "./startup-gate.ts";
import { watchService } from "./watch.ts";

type ServerSetting =
  | "name"
  | "progressInterval"
  | "maxRequestBytes"
  | "maxTxnOps"
  | "electionTimeout"
  | "gateway"
  | "warningUnaryRequestDuration";

export interface EtcdServerOptions extends Pick<StoreSettings, ServerSetting> {
  tls?: TlsServerOptions;
  /** Defaults to the listen URLs. */
  advertiseClientUrls?: readonly string[];
  peerUrls?: readonly string[];
  auth?: AuthOptions;
  refusal?: Refusal | undefined;
  connections?: ClientConnections;
  /** Measure how long each call takes, for grpc_server_handling_seconds. Default false. */
  timeCalls?: boolean;
}

/** Durations are in milliseconds. */
export interface ClientConnections {
  /** The allowed CORS origins. Default: all, as in etcd. */
  cors?: readonly string[];
  reusePort?: boolean;
  /** Per connection. Unlimited by default. */
  maxConcurrentStreams?: number;
  /** A client that pings more often is disconnected. Default 5 000. */
  minPingInterval?: number;
  /** The idle time after which a client is pinged. Default 2 hours. */
  keepaliveInterval?: number;
  /** Milliseconds that a client has to answer a ping. Default 20 000. */
  keepaliveTimeout?: number;
}

export interface EtcdServer {
  readonly listeners: RpcListener[];
  /** The URL of each listener. */
  readonly urls: string[];
  /** For metrics. */
  readonly methods: RpcServer["methods"];
}

/** Added to the request limit to get the gRPC message limit, as in etcd. */
const GRPC_OVERHEAD = 512 * 1024;
/** In milliseconds, as in etcd. */
const MIN_PROGRESS_INTERVAL = 100;

/** The routes are loaded on first use. */
const gateway = (authenticator: Authenticator): Gateway => ({
  owns: (path) => path.startsWith("/v3/") || path.startsWith("/v3beta/"),
  route: (path) =>
    (
      (lacksRequire
        ? createRequire(import.meta.url)("./gateway.ts")
        : require("./gateway.ts")) as typeof import("./gateway.ts")
    ).routeOf(path),
  refusal: ({ certificate }) =>
    certificate && authenticator.certificateIdentifiesUser(certificate)
      ? "CommonName of client sending a request against gateway will be ignored and not used as expected"
      : undefined,
});

export async function serveEtcd(
  member: Member,
  addresses: readonly ListenAddress[],
  options: EtcdServerOptions,
): Promise<EtcdServer> {
  const maxRequest = options.maxRequestBytes;
  const clientUrls: string[] = [...(options.advertiseClientUrls ?? [])];
  const context: ServerContext = {
    member,
    authenticator: await Authenticator.open(member, options.auth),
    name: options.name,
    clientUrls,
    peerUrls: options.peerUrls ?? [],
    progressInterval: Math.max(options.progressInterval, MIN_PROGRESS_INTERVAL),
    fragmentBytes: maxRequest,
    maxTxnOps: options.maxTxnOps,
  };
  const services = [
    switchOnAuth(kvService(context), authorizedKvService(context), context.authenticator),
    watchService(context),
    leaseService(context),
    maintenanceService(context),
    clusterService(context),
    authService(context),
    lockService(context),
    electionService(context),
  ];
  const { connections = {}, warningUnaryRequestDuration: slowLimit } = options;
  const leader = new LeaderLossMonitor(member, options.electionTimeout);
  const gate = new StartupGate(member, options.electionTimeout);
  const server: RpcServer = createRpcServer({
    services: [
      ...services.map((s) =>
        withLeaderChecks(withAuthorization(s, member, context.authenticator), member, leader),
      ),
      new HealthStatus().service,
    ].map((s) => withStartupGate(s, gate)),
    tls: options.tls,
    refusal: options.refusal,
    reusePort: connections.reusePort,
    async reflection(call) {
      await gate.pass();
      if (context.authenticator.enabled)
        await authorizeCall("user", call, member, context.authenticator);
    },
    cors: connections.cors ?? ["*"],
    handshakeFailed: logRejectedConnection,
    pings: { minInterval: connections.minPingInterval ?? 5000 },
    keepalive: {
      interval: connections.keepaliveInterval ?? 7_200_000,
      timeout: connections.keepaliveTimeout ?? 20_000,
    },
    http2: { maxConcurrentStreams: connections.maxConcurrentStreams ?? 0xffffffff },
    timed: options.timeCalls || slowLimit > 0,
    clock: member.clock,
    maxReceiveSize: maxRequest + GRPC_OVERHEAD,
    gateway: options.gateway === false ? undefined : gateway(context.authenticator),
    // Loaded on first use, because the API server never needs it.
    fetch: async (request) =>
      (await import("./http.ts")).handleHttp({ member, methods: server.methods }, request),
  });
  if (slowLimit > 0) logSlowRequests(server.methods, slowLimit);
  const listeners = await listenAt(server, "client", addresses);
  const urls = listeners.map(({ address }, i) =>
    urlOf(address, options.tls !== undefined && !addresses[i]!.insecure),
  );
  if (clientUrls.length === 0) clientUrls.push(...urls);
  // gRPC clients avoid only a member that they cannot connect to. Probes and scrapes use HTTP/1.1.
  const followWithdrawal = (): void => {
    for (const listener of listeners) listener.suspendHttp2?.(member.consensus.isWithdrawn);
  };
  member.withdrawalListeners.add(followWithdrawal);
  followWithdrawal();
  return { listeners, urls, methods: server.methods };
}

const urlOf = (a: Address, tls: boolean) =>
  "unix" in a
    ? `unix://${a.unix}`
    : `${tls ? "https" : "http"}://${a.host.includes(":") ? `[${a.host}]` : a.host}:${a.port}`;
