// What the console has read of a namespace, or of all namespaces.
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import type { BlockedPort } from "../../../../api/rules/connection.ts";
import type { PodSockets } from "../../../../api/rules/listening-sockets.ts";

export interface Snapshot {
  /** "" for all. */
  readonly namespace: string;
  /**
   * By group and kind, such as "apps/Deployment". A kind that could not be listed has no entry. A
   * ConfigMap or a Secret has `data` only if its keys were read.
   */
  readonly objects: ReadonlyMap<string, readonly KubeObject[]>;
  /** Warnings, and the Ingress proxy's reports of what works again. The newest is first. */
  readonly events: readonly core.Event[];
  /** Undefined if the policies could not be evaluated. */
  readonly blockedPorts: readonly Partial<BlockedPort>[] | undefined;
  /** As far as their nodes have told. */
  readonly sockets?: PodSockets;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

export const INGRESS = "networking.k8s.io/Ingress";
export const INGRESS_CLASS = "networking.k8s.io/IngressClass";
export const GATEWAY = "gateway.networking.k8s.io/Gateway";
export const ENDPOINT_SLICE = "discovery.k8s.io/EndpointSlice";
export const CLAIM = "/PersistentVolumeClaim";

export const routeKinds: readonly string[] = ["HTTP", "GRPC", "TLS", "TCP", "UDP"].map(
  (protocol) => `gateway.networking.k8s.io/${protocol}Route`,
);

export const workloadKinds: readonly string[] = [
  "apps/Deployment",
  "apps/StatefulSet",
  "apps/DaemonSet",
  "batch/CronJob",
  "batch/Job",
];

export const objectsOf = <T = KubeObject>(
  { objects }: Pick<Snapshot, "objects">,
  ...kinds: readonly string[]
): T[] => kinds.flatMap((kind) => objects.get(kind) ?? []) as T[];
