// The connection of `Client.connect`. The web build leaves this module out, and REST with it.
import { environmentProxy } from "../platform/http/external.ts";
import { GrpcWebTransport } from "./grpc-web.ts";
import { HttpTransport } from "./http.ts";
import { findConfig, type KubeconfigOptions, kubeconfigPaths } from "./kubeconfig.ts";
import type { PodAccess } from "./pod-access.ts";
import { printWarning } from "./server-warnings.ts";
import type { ApiTransport } from "./transport.ts";

/** The options of `Client.connect`. */
export interface ConnectOptions extends KubeconfigOptions {
  /**
   * The path of a kubeconfig. As in kubectl, the default is the files of $KUBECONFIG or, without that
   * variable, ~/.kube/config. If those name no cluster, a pod uses its service account.
   */
  kubeconfig?: string;
  /** The namespace of calls that name none, in place of the context's. */
  namespace?: string;
  /**
   * An integer beyond 2^53 in a custom resource or in raw JSON is returned as a `bigint`. With
   * false, it is the nearest number.
   */
  bigInts?: boolean;
  /** The default is "rest", which every cluster serves. Only kubun serves "grpc-web". */
  protocol?: "rest" | "grpc-web";
  /** Gets each of the server's warnings. By default, each distinct one is printed once. */
  onWarning?(message: string): void;
}

interface Connection {
  transport: ApiTransport;
  podAccess: PodAccess;
  namespace: string | undefined;
  kubeconfig: string;
  context: string | undefined;
  close(): void;
}

/** @internal */
export function proxyOfEnvironment({
  config,
  isInCluster,
}: Awaited<ReturnType<typeof findConfig>>): ReturnType<typeof environmentProxy> {
  // A proxy that a pod was given for the internet cannot reach the cluster's own Service.
  if (isInCluster) return undefined;
  try {
    return environmentProxy(new URL(config.server));
  } catch {
    // Deno may not let the program read the variables. The first request reports an invalid URL.
    return undefined;
  }
}

/** @internal */
export const podAccessOf = (http: HttpTransport): PodAccess => ({
  run: async (...request) => (await import("./pod-upgrades.ts")).run(http, ...request),
  forward: async (...request) => (await import("./pod-upgrades.ts")).forward(http, ...request),
});

export async function openConnection(
  userAgent: string,
  options: ConnectOptions,
): Promise<Connection> {
  const { bigInts = true, protocol = "rest" } = options;
  if (protocol !== "rest" && protocol !== "grpc-web")
    throw new TypeError(
      `Client.connect: protocol must be "rest" or "grpc-web": got ${JSON.stringify(protocol)}`,
    );
  const kubeconfig = options.kubeconfig || kubeconfigPaths().join(":");
  const found = await findConfig(options.kubeconfig, options);
  const { config, context } = found;
  const { server } = config;
  const namespace = options.namespace || config.namespace;
  const http = new HttpTransport(config, {
    userAgent,
    bigInts,
    onWarning: options.onWarning ?? printWarning,
    environmentProxy: proxyOfEnvironment(found),
  });
  const podAccess = podAccessOf(http);
  if (protocol === "rest")
    return {
      transport: http,
      podAccess,
      namespace,
      kubeconfig,
      context,
      close: () => http.close(),
    };
  const closed = new AbortController();
  const transport = new GrpcWebTransport({
    server,
    send: (request) => http.send(request),
    onUnauthorized: () => http.renewCredentials(),
    signal: closed.signal,
    convertBigInts: bigInts
      ? (await import("../api/codec/typed-numbers.ts")).withTypedNumbers
      : undefined,
  });
  const close = (): void => {
    closed.abort();
    http.close();
  };
  return { transport, podAccess, namespace, kubeconfig, context, close };
}
