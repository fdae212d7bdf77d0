// The CRI clients, and the conversion of their responses to the kubelet's types.

import { isIP } from "node:net";
import { errorMessage } from "../../platform/errors.ts";
import { labelText } from "../../platform/metrics.ts";
import {
  containerInfo,
  hasStaticSource,
  OWNER_ANNOTATION,
  POD_NAME_LABEL,
  POD_NAMESPACE_LABEL,
  POD_UID_LABEL,
} from "../../pod/labels.ts";
import type {
  RuntimeContainer,
  RuntimeContainerState,
  RuntimePod,
  RuntimeSandbox,
} from "../../pod/runtime-pod.ts";
import type { Channel } from "../../rpc/client.ts";
import type * as pb from "../../rpc/gen/cri/runtime_pb.ts";
import {
  ContainerState,
  ImageService,
  NamespaceMode,
  PodSandboxState,
  RuntimeService,
} from "../../rpc/gen/cri/runtime_pb.ts";
import { type CallOptions, type Client, Code, RpcError } from "../../rpc/model/types.ts";
import { RUNTIME_REQUEST_TIMEOUT } from "../model/defaults.ts";
import { metrics } from "../model/metrics.ts";
import { streamingImages, streamingRuntime } from "./list-streaming.ts";

export interface Cri {
  runtime: Client<typeof RuntimeService>;
  image: Client<typeof ImageService>;
  /** For the runtime's own services on the same socket. Absent in a simulated runtime. */
  channel?: Channel;
  close(): Promise<void> | void;
}

/** The path of a unix socket, from "unix:///run/x.sock", "/run/x.sock" or "unix:/run/x.sock". */
export function socketPath(endpoint: string): string {
  return endpoint.replace(/^unix:(\/\/)?/, "");
}

/** By CRI method: its timeout in milliseconds, given --runtime-request-timeout. */
type TimeoutOf = (usual: number, request: { timeout?: bigint }) => number | undefined;
const timeouts: Record<string, TimeoutOf> = {
  runPodSandbox: (usual) => 2 * usual,
  stopContainer: (usual, { timeout }) => usual + Number(timeout ?? 0n) * 1000,
  execSync: (usual, { timeout }) => (timeout ? usual + Number(timeout) * 1000 : undefined),
  pullImage: () => undefined,
  getContainerEvents: () => undefined,
};

/** The metric labels that are not simply the CRI method's name in snake case. */
const operations: Record<string, string> = { updateContainerResources: "update_container" };
const operationOf = (method: string): string =>
  operations[method] ??
  method.replace("Sandbox", "sandbox").replace(/[A-Z]/g, (capital) => `_${capital.toLowerCase()}`);

/**
 * Records the count, error and latency metrics of a CRI call when it completes. Streaming calls are
 * not recorded.
 */
function recordMetrics(labels: string, response: unknown): unknown {
  if (!(response instanceof Promise)) return response;
  const startedAt = performance.now();
  const count = (failures: number) => {
    metrics.runtimeCalls.inc(1, labels);
    metrics.runtimeErrors.inc(failures, labels);
    metrics.runtimeDuration.observe((performance.now() - startedAt) / 1000, labels);
  };
  response.then(
    () => count(0),
    () => count(1),
  );
  return response;
}

/** Wraps each method of a CRI client to record metrics and apply a default timeout. */
function instrumentClient<C extends object>(client: C, usualTimeout: number): C {
  const calls = Object.entries(
    client as Record<string, (request: object, options?: CallOptions) => unknown>,
  ).map(([name, call]) => {
    const timeoutOf = timeouts[name] ?? (() => usualTimeout);
    const labels = labelText({ operation_type: operationOf(name) });
    return [
      name,
      (request: object, options?: CallOptions) =>
        recordMetrics(
          labels,
          call(request, { timeout: timeoutOf(usualTimeout, request), ...options }),
        ),
    ] as const;
  });
  return Object.fromEntries(calls) as C;
}

export interface DialOptions {
  streamsLists?: boolean;
  /** The socket of the image service, if it is not the runtime's. */
  imageServiceEndpoint?: string;
  /** Milliseconds. */
  runtimeRequestTimeout?: number;
}

/** Opens a channel to a runtime's socket. */
export async function dial(endpoint: string, options: DialOptions = {}): Promise<Cri> {
  const {
    streamsLists,
    imageServiceEndpoint,
    runtimeRequestTimeout: timeout = RUNTIME_REQUEST_TIMEOUT,
  } = options;
  const { connect, createClient } = await import("../../rpc/client.ts");
  const channel = await connect({ unix: socketPath(endpoint) });
  const imageChannel = imageServiceEndpoint
    ? await connect({ unix: socketPath(imageServiceEndpoint) })
    : channel;
  const runtime = createClient(RuntimeService, channel);
  const image = createClient(ImageService, imageChannel);
  return {
    runtime: instrumentClient(streamsLists ? streamingRuntime(runtime) : runtime, timeout),
    image: instrumentClient(streamsLists ? streamingImages(image) : image, timeout),
    channel,
    async close() {
      if (imageChannel !== channel) await imageChannel.close();
      await channel.close();
    },
  };
}

export const isUnimplemented = (error: unknown): boolean =>
  error instanceof RpcError && error.code === Code.Unimplemented;
export const isDeadlineExceeded = (error: unknown): boolean =>
  error instanceof RpcError && error.code === Code.DeadlineExceeded;
export const isRpcNotFound = (error: unknown): boolean =>
  error instanceof RpcError && error.code === Code.NotFound;

export function ignoreNotFound(error: unknown): void {
  if (!isRpcNotFound(error)) throw error;
}

/** Formats an error as upstream prints it, with the gRPC status code and the runtime's message. */
export function formatRpcError(error: unknown): string {
  if (error instanceof RpcError)
    return `rpc error: code = ${Code[error.code]} desc = ${error.message}`;
  return errorMessage(error);
}

export const containerStates: Readonly<Record<ContainerState, RuntimeContainerState>> = {
  [ContainerState.CONTAINER_CREATED]: "created",
  [ContainerState.CONTAINER_RUNNING]: "running",
  [ContainerState.CONTAINER_EXITED]: "exited",
  [ContainerState.CONTAINER_UNKNOWN]: "unknown",
};

/** Nanoseconds since the epoch as milliseconds. */
export const nanosToMillis = (ns: bigint): number => Number(ns / 1_000_000n);

export function toContainer(status: pb.ContainerStatus, sandboxId: string): RuntimeContainer {
  const info = containerInfo(status.annotations);
  const user = status.user?.linux;
  return {
    id: status.id,
    sandboxId,
    name: status.metadata?.name ?? "",
    state: containerStates[status.state],
    createdAt: nanosToMillis(status.createdAt),
    startedAt: nanosToMillis(status.startedAt),
    finishedAt: nanosToMillis(status.finishedAt),
    exitCode: status.exitCode,
    reason: status.reason,
    message: status.message,
    image: status.image?.image || status.image?.userSpecifiedImage || "",
    imageId: status.imageRef || status.imageId,
    hash: info.hash,
    restartCount: info.restartCount,
    logPath: status.logPath,
    termination: info.termination,
    resources: info.resources,
    ...(info.podLimits ? { podLimits: info.podLimits } : {}),
    ...(info.devices ? { devices: info.devices } : {}),
    recursiveReadOnly: status.mounts.filter((m) => m.recursiveReadOnly).map((m) => m.containerPath),
    ...(user
      ? {
          user: {
            uid: Number(user.uid),
            gid: Number(user.gid),
            supplementalGroups: user.supplementalGroups.map(Number),
          },
        }
      : {}),
  };
}

/**
 * A CNI plugin may report any number of IPs in any order. A pod's status can have only one of each
 * family, and the node's family comes first.
 */
function podIPsOf(reported: readonly string[], nodeIP = "0.0.0.0"): string[] {
  const firstOf = (version: number) => reported.find((ip) => isIP(ip) === version) ?? [];
  return (isIP(nodeIP) === 6 ? [6, 4] : [4, 6]).flatMap(firstOf);
}

export function toSandbox(status: pb.PodSandboxStatus, nodeIP?: string): RuntimeSandbox {
  const network = status.network;
  return {
    id: status.id,
    attempt: status.metadata?.attempt ?? 0,
    ready: status.state === PodSandboxState.SANDBOX_READY,
    createdAt: nanosToMillis(status.createdAt),
    ips: podIPsOf([network?.ip ?? "", ...(network?.additionalIps ?? []).map((a) => a.ip)], nodeIP),
    hostNetwork: status.linux?.namespaces?.options?.network === NamespaceMode.NODE,
    runtimeHandler: status.runtimeHandler,
  };
}

/**
 * Identifies the pod of a sandbox or container by its labels. Returns undefined if no kubelet
 * created it.
 */
export function podFromLabels(
  labels: Record<string, string>,
  annotations: Record<string, string> = {},
): Pick<RuntimePod, "uid" | "name" | "namespace" | "owner" | "isStatic"> | undefined {
  const uid = labels[POD_UID_LABEL];
  if (!uid) return undefined;
  return {
    uid,
    name: labels[POD_NAME_LABEL] ?? "",
    namespace: labels[POD_NAMESPACE_LABEL] ?? "",
    owner: annotations[OWNER_ANNOTATION],
    isStatic: hasStaticSource(annotations),
  };
}
