// Chooses the networks and the port that a cluster gets on this machine.

import { isLinux } from "../../platform/system.ts";
import { clustersToAvoid } from "../catalog/catalog.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { choosePort } from "../machine/choose-port.ts";
import { hostCidrOf } from "../machine/hosts/addresses.ts";
import { canListen, conflictingListener, listeners, processOf } from "../machine/listeners.ts";
import { type ClusterAllocation, localClusterAllocations } from "../machine/neighbours.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { apiServerPortOf } from "../model/spec-values.ts";
import { otherClusterTitle } from "../model/title.ts";
import type { Allocation } from "../plan/facts.ts";
import type { Start } from "../plan/intent.ts";
import { isSupervised } from "../processes/supervisor.ts";
import { providerOf } from "../providers/choose.ts";

export type Wanted = Pick<
  Start,
  "stored" | "spec" | "settings" | "provider" | "process" | "request"
>;

/**
 * Describes what holds a port, or returns undefined if it is free. `clusterId` is the caller's
 * cluster. A port that a starting or crashed cluster has only recorded counts as taken, unless the
 * user asked for it.
 */
function portHolder(
  clusterId: string | undefined,
  onAllAddresses: boolean,
  isRequested: boolean,
  reserved: readonly ClusterAllocation[],
): (port: number) => string | undefined {
  const all = listeners();
  const clusters = [...localClusterAllocations(), ...reserved].filter((c) => c.id !== clusterId);
  return (port) => {
    const holder = conflictingListener(port, all, onAllAddresses);
    const cluster = clusters.find((c) => c.port === port);
    const isTaken = isLinux ? holder !== undefined : !canListen(port);
    if (!isTaken && (isRequested || !cluster)) return undefined;
    if (cluster?.dataDir) return otherClusterTitle(cluster.dataDir);
    return (
      (holder && processOf(holder)) ?? (isLinux ? "another user's program" : "another program")
    );
  };
}

/** Throws a UsageError if the port is in use, and cannot change. */
export function allocatePort(
  dir: DataDir,
  { stored, spec, settings, request }: Wanted,
  reserved: readonly ClusterAllocation[],
): { port: number; notes: string[] } {
  // Separate components have a fixed port, which one of them may hold.
  if (request.role === "components") return { port: spec.port, notes: [] };
  if (stored && spec.port === apiServerPortOf(stored)) {
    if (stored.pid !== undefined && (isSupervised(stored) || isRunning(stored)))
      return { port: spec.port, notes: [] };
    // A load balancer, or a control plane in a process of its own, outlives the main process, and
    // keeps its port.
    const mayStillServe = providerOf(stored).hasControlPlaneProcess && stored.pid !== undefined;
    if ((stored.controlPlanes ?? 1) > 1 || mayStillServe)
      return { port: settings.port ?? spec.port, notes: [] };
  }
  // All API servers of a cluster have the same port.
  const isFixed =
    Boolean(settings.port) || (stored !== undefined && readMembership(dir) !== undefined);
  return choosePort(
    spec.port,
    isFixed,
    portHolder(stored?.id, spec.runtime !== "none", isFixed, reserved),
  );
}

/**
 * Replaces any default CIDR or port that is in use by a free one.
 * @throws UsageError if one that was requested, or that cannot change, is in use
 */
export function allocate(dir: DataDir, wanted: Wanted): Allocation {
  const { stored, spec, settings: request, provider, process } = wanted;
  const reserved = stored ? [] : clustersToAvoid();
  const isAfterStop = process === "keep";
  const { notes, ...cidrs } = provider.allocateCidrs({
    stored,
    spec,
    request,
    reserved,
    isAfterStop,
  });
  const { port, notes: portNotes } = allocatePort(dir, wanted, reserved);
  return { ...cidrs, port, networkNotes: notes.length > 0 ? [notes.join("; ")] : [], portNotes };
}

/** Policies name these addresses to admit node ports. */
export function hostNetworkWarnings({
  stored,
  spec,
  request,
  entersNamespaces,
  provider,
}: Start): string[] {
  const hasLinks = request.role === "cluster" && !entersNamespaces && !provider.hasOwnNodes;
  if (!stored?.hostCidr || !hasLinks || !(spec.nodes > 1 || spec.network)) return [];
  const next = hostCidrOf(stored);
  if (next === stored.hostCidr) return [];
  return [
    `the nodes move from ${stored.hostCidr}, which this machine now uses, to ${next}: the stored network policies follow, so update your manifests too`,
  ];
}
