// `import { connectServices } from "kubun/grpc"`: gRPC clients for kubun's own services
// (proto/kubun/cluster). These exports are public API.

import { existsSync, readFileSync } from "node:fs";
import type { DescMessage, DescService } from "@bufbuild/protobuf";
import { urlPort } from "../platform/url-port.ts";
import { type Channel, connect, createClient } from "../rpc/client.ts";
import { Cluster, Objects, Pods } from "../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { FlowLogs } from "../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { ObjectHistory } from "../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { Clock, Faults } from "../rpc/gen/kubun/test/v1/test_pb.ts";
import type { Client } from "../rpc/model/types.ts";
import { checkOptions } from "./check-arguments.ts";
import { connectRules } from "./client.ts";
import { authorizationOf, type Credential, impersonationHeaders } from "./credentials.ts";
import type { ProxySetting } from "./dial-options.ts";
import { Dialer } from "./dialer.ts";
import type { RestConfig } from "./http.ts";
import { findConfig } from "./kubeconfig.ts";
import { type ConnectOptions, proxyOfEnvironment } from "./kubeconfig-connection.ts";
import { limitIn, writeLimits } from "./limits.ts";
import { PluginChannels } from "./plugin-channels.ts";

export * from "../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
export * from "../rpc/gen/kubun/cluster/v1/flows_pb.ts";
export * from "../rpc/gen/kubun/cluster/v1/history_pb.ts";
export { type CallOptions, Code, RpcError } from "../rpc/model/types.ts";

/** Clients of the services, on one connection. */
export interface Services extends Disposable {
  /** Objects of every kind, as JSON or protobuf. */
  readonly objects: Client<typeof Objects>;
  /** Logs, and commands in containers. */
  readonly pods: Client<typeof Pods>;
  /** The cluster's topology, and explanations of scheduling and reachability. */
  readonly cluster: Client<typeof Cluster>;
  /** How objects changed, when, and who changed them. */
  readonly history: Client<typeof ObjectHistory>;
  /** Pods' connections, with the verdicts of network policies. */
  readonly flows: Client<typeof FlowLogs>;
  /** The time of a cluster that was started for testing. */
  readonly clock: Client<typeof Clock>;
  /** Fault injection on a cluster that was started for testing. */
  readonly faults: Client<typeof Faults>;
}

/** A list may exceed gRPC's default message size limit. */
const MAX_RESPONSE_SIZE = 256 * 1024 * 1024;

/**
 * Loads the configuration as Client.connect does; the first call connects.
 *
 * ```ts
 * using cluster = await connectServices();
 * const { items } = await cluster.objects.list({ apiVersion: "v1", kind: "Pod" });
 * ```
 * @throws Error if the configuration is missing, or has a path prefix
 */
export async function connectServices(options: ConnectOptions = {}): Promise<Services> {
  checkOptions("connectServices", options, connectRules);
  const found = await findConfig(options.kubeconfig, options);
  return servicesOf(found.config, proxyOfEnvironment(found));
}

/** Like connectServices, for a configuration that is already loaded. */
export function servicesOf(config: RestConfig, environmentProxy?: ProxySetting): Services {
  const { hostname, protocol, pathname, host } = new URL(config.server);
  if (protocol !== "https:" || pathname !== "/")
    throw new Error(`gRPC needs a server like https://HOST:PORT, not ${config.server}`);
  const {
    ca,
    cert,
    key,
    tlsServerName: serverName,
    insecureSkipTlsVerify: insecureSkipVerify,
  } = config;
  const headers = metadataOf(config);
  const dialer =
    config.proxyUrl || environmentProxy ? new Dialer(config, { environmentProxy }) : undefined;
  const closed = new AbortController();
  const open = (keyPair?: Credential["keyPair"]): Channel => {
    const tls = { ca, cert, key, serverName, insecureSkipVerify, ...keyPair };
    return connect(
      { host: hostname.replace(/^\[|\]$/g, ""), port: urlPort(config.server) },
      {
        tls,
        connect: dialer && (() => dialer.connect(tls, closed.signal, ["h2"])),
        authority: host,
        headers,
        maxReceiveSize: MAX_RESPONSE_SIZE,
      },
    );
  };
  const channel = config.plugin ? new PluginChannels(config.plugin, open) : open();
  const clientOf = <S extends DescService>(service: S): Client<S> =>
    channel instanceof PluginChannels ? channel.client(service) : createClient(service, channel);
  return {
    objects: withCheckedWrites(clientOf(Objects)),
    pods: clientOf(Pods),
    cluster: clientOf(Cluster),
    history: clientOf(ObjectHistory),
    flows: clientOf(FlowLogs),
    clock: clientOf(Clock),
    faults: clientOf(Faults),
    [Symbol.dispose]() {
      channel[Symbol.dispose]();
      closed.abort();
    },
  };
}

// Programs spread one target into all their requests, also those whose namespace is in the object.
const { namespace: _, ...requestLimits } = writeLimits;

/** Encoding drops unknown fields, so the server cannot refuse a misspelled dry run or selector. */
function checkLimits(caller: string, message: DescMessage, request: unknown): void {
  for (const [name, value] of Object.entries(request ?? {})) {
    const member = message.members.find(({ localName }) => localName === name);
    if (member?.kind === "field" && member.fieldKind === "message")
      checkLimits(caller, member.message, value);
    else if (!member && message.name.endsWith("Request") && limitIn(name, value, requestLimits)) {
      const names = message.members.map(({ localName }) => localName).join(", ");
      throw new TypeError(`${caller}: unknown field "${name}": ${message.name} has ${names}`);
    }
  }
}

function withCheckedWrites(objects: Client<typeof Objects>): Client<typeof Objects> {
  const writes = ["create", "update", "patch", "apply", "delete", "deleteCollection"] as const;
  const checked = writes.map((name) => [
    name,
    async (request: never, options?: object) => {
      checkLimits(name, Objects.method[name].input, request);
      if (limitIn("", options, { dryRun: [] }))
        throw new TypeError(`${name}: dryRun belongs in the request`);
      return await objects[name](request, options);
    },
  ]);
  return { ...objects, ...Object.fromEntries(checked) };
}

/** The metadata for every call. A token file is read for each call, because it is rotated. */
function metadataOf(config: RestConfig): Record<string, string> {
  const { token, tokenFile } = config;
  const headers = impersonationHeaders(config);
  const authorization = authorizationOf(config);
  if (tokenFile && (!token || existsSync(tokenFile)))
    Object.defineProperty(headers, "authorization", {
      enumerable: true,
      get: () => `Bearer ${readFileSync(tokenFile, "utf8").trim()}`,
    });
  else if (authorization) headers.authorization = authorization;
  return headers;
}
