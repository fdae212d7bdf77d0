// Chooses the networks and the port that a cluster gets on this machine, and creates the record of
// a new one.

import { isDeepStrictEqual } from "node:util";
import { isLinux } from "../../platform/system.ts";
import { clustersToAvoid } from "../catalog/catalog.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { ok, warning } from "../doctor/finding.ts";
import { choosePort } from "../machine/choose-port.ts";
import { canListen, conflictingListener, listeners, processOf } from "../machine/listeners.ts";
import {
  type ClusterAllocation,
  localClusterAllocations,
  lockNetworkAllocation,
  recordClusterAllocation,
} from "../machine/neighbours.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { alreadyStartingError, type DataDir, isRunning } from "../model/data-dir.ts";
import { podCidrOf } from "../model/node-layout.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { apiServerPortOf, encodeValues, pickSpec } from "../model/spec-values.ts";
import { otherClusterTitle } from "../model/title.ts";
import type { Owner } from "../model/user.ts";
import { isSupervised } from "../processes/supervisor.ts";
import { providerForStart, providerOf } from "../providers/choose.ts";
import { changeOwner } from "./change-owner.ts";
import type { Findings, Start } from "./start-request.ts";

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

function allocatePort(
  dir: DataDir,
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
  request: SpecValues,
  reserved: readonly ClusterAllocation[],
): { port: number; notes: string[] } {
  if (stored && spec.port === apiServerPortOf(stored)) {
    if (stored.pid !== undefined && (isSupervised(stored) || isRunning(stored)))
      return { port: spec.port, notes: [] };
    // A load balancer, or a control plane in a process of its own, outlives the main process, and
    // keeps its port.
    const mayStillServe = providerOf(stored).hasControlPlaneProcess && stored.pid !== undefined;
    if ((stored.controlPlanes ?? 1) > 1 || mayStillServe)
      return { port: request.port ?? spec.port, notes: [] };
  }
  // All API servers of a cluster have the same port.
  const isFixed =
    Boolean(request.port) || (stored !== undefined && readMembership(dir) !== undefined);
  return choosePort(
    spec.port,
    isFixed,
    portHolder(stored?.id, spec.runtime !== "none", isFixed, reserved),
  );
}

/** Throws if the request moves the API server to a port that is in use. */
export function checkPortChange(
  dir: DataDir,
  stored: ClusterFile,
  spec: ResolvedSpec,
  request: SpecValues,
): void {
  if (spec.port !== apiServerPortOf(stored)) allocatePort(dir, stored, spec, request, []);
}

/**
 * Returns the spec with any default CIDR or port that is in use replaced by a free value, plus
 * notes for the user. Has no side effects.
 *
 * @throws UsageError if a CIDR or port that was requested explicitly, or that cannot change, is in
 *   use
 */
function allocateCidrsAndPort(
  dir: DataDir,
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
  request: SpecValues,
  isPreview = false,
): { spec: ResolvedSpec; networkNotes: string[]; portNotes: string[] } {
  const reserved = stored ? [] : clustersToAvoid();
  const provider = providerForStart(stored, spec);
  const cidrRequest = { stored, spec, request, reserved, isPreview };
  const { notes, ...networks } = provider.allocateCidrs(cidrRequest);
  podCidrOf(networks.podCidr, spec.nodes - 1);
  const { port, notes: portNotes } = allocatePort(dir, stored, spec, request, reserved);
  return {
    spec: { ...spec, ...networks, port },
    networkNotes: notes.length > 0 ? [notes.join("; ")] : [],
    portNotes,
  };
}

export function checkAllocation(start: Start, found: Findings): void {
  const { dir, stored, spec, request, way, isPreview } = start;
  // Separate components have a fixed port, which one of them may hold.
  const wanted = way === "components" ? { ...spec, port: 0 } : spec;
  const allocated = allocateCidrsAndPort(dir, stored, wanted, request, isPreview);
  const { networkNotes, portNotes } = allocated;
  const { podCidr, serviceCidr, port } = allocated.spec;
  found.spec = allocated.spec;
  const networks = [`pods ${podCidr}, services ${serviceCidr}`, ...networkNotes];
  const ownPort = isRunning(stored)
    ? `the cluster runs at ${stored.server}`
    : `${port || "any port"} is free`;
  // A new cluster only takes what is free. One that exists has clients and neighbours.
  const judge = (notes: readonly string[]) => (stored && notes.length > 0 ? warning : ok);
  found.rows.push({ name: "networks", ...judge(networkNotes)(networks.join("; ")) });
  if (way !== "components")
    found.rows.push({ name: "port", ...judge(portNotes)(portNotes[0] ?? ownPort) });
  found.notes.push(...networkNotes, ...portNotes);
}

/**
 * Allocates the CIDRs and port, and records them so that other clusters avoid them. A new cluster's
 * record gets only its fixed settings, and the request in case the start is interrupted.
 * @param newOwner undefined keeps the cluster's owner, and root removes it
 */
export function reserveCidrsAndPort(
  dir: DataDir,
  stored: ClusterFile | undefined,
  desired: ResolvedSpec,
  request: SpecValues,
  newOwner?: Owner,
): ResolvedSpec {
  using _ = lockNetworkAllocation();
  if (!stored && dir.read()) throw alreadyStartingError(dir);
  const { spec, networkNotes, portNotes } = allocateCidrsAndPort(dir, stored, desired, request);
  const notes = [...networkNotes, ...portNotes];
  const owner = newOwner?.uid === 0 ? undefined : (newOwner ?? stored?.owner);
  const fixed = pickSpec(spec, ({ change }) => change !== "restart");
  const operation = { kind: "create", request: encodeValues(request) } as const;
  const cluster = stored ?? dir.create({ ...fixed, owner, operation });
  if (!isDeepStrictEqual(owner, cluster.owner)) notes.push(...changeOwner(dir, dir.read()!, owner));
  if (spec.runtime !== "none") recordClusterAllocation(dir.path, { ...cluster, ...spec });
  for (const note of notes) process.stdout.write(`${note}\n`);
  return spec;
}
