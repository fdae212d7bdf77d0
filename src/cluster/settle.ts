// Looks at the machine before anything starts, and puts on record which networks
// and port the cluster gets there.

import { existsSync } from "node:fs";
import { UsageError } from "../api/options/usage-error.ts";
import { familyOf } from "../api/rules/ip.ts";
import { bridgeName } from "../network/bridge.ts";
import { isLinux } from "../platform/system.ts";
import { reservedBy } from "./catalog/catalog.ts";
import { readMembership } from "./control-plane/machines/membership.ts";
import { stateProblems } from "./health/data-dir.ts";
import { faultsFile } from "./hosts/faults.ts";
import { checkNetworks, chooseNetworks } from "./machine/choose-networks.ts";
import { choosePort } from "./machine/choose-port.ts";
import { type Claim, claimsOfNeighbours, machineClaims } from "./machine/claims.ts";
import { clockBehind, clockProblem, ownAge, validitiesOf } from "./machine/clock-check.ts";
import { canListen, holderOf, listeners, processOf } from "./machine/listeners.ts";
import { alone, type Neighbour, neighbours, tellNeighbours } from "./machine/neighbours.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import { checkIPv6, checkNodesV6 } from "./model/dual-stack.ts";
import { podCidrOf } from "./model/node-layout.ts";
import { preventsStart } from "./model/problems.ts";
import { remedy } from "./model/remedy.ts";
import type { UpOptions } from "./model/up-options.ts";

/**
 * Who has a port, in words; undefined where it is free. `own` is the cluster that
 * asks. Another one that starts at this moment, or crashed, has its port in name
 * only, which counts unless the user asked for this one.
 */
function portHolder(
  own: string | undefined,
  everywhere: boolean,
  asked: boolean,
  reserved: readonly Neighbour[],
): (port: number) => string | undefined {
  const all = listeners();
  const clusters = [...neighbours(), ...reserved].filter((c) => c.id !== own);
  return (port) => {
    const holder = holderOf(port, all, everywhere);
    const cluster = clusters.find((c) => c.port === port);
    const isTaken = isLinux ? holder !== undefined : !canListen(port);
    if (!isTaken && (asked || !cluster)) return undefined;
    if (cluster?.dataDir) return `the kubun cluster in ${cluster.dataDir}`;
    return (holder && processOf(holder)) ?? (isLinux ? "another user's program" : "another program");
  };
}

function settleNetworks(options: UpOptions, stored: ClusterFile | undefined, given: ReadonlySet<string>, claims: readonly Claim[]) {
  const { podCidr, serviceCidr, nodes } = options;
  if (!stored) {
    return chooseNetworks(
      { ...(given.has("pod-cidr") ? { podCidr } : {}), ...(given.has("service-cidr") ? { serviceCidr } : {}) },
      claims,
      familyOf(podCidr),
    );
  }
  const own = { podCidr: stored.podCidr, serviceCidr: stored.serviceCidr };
  const ofNodes = Array.from({ length: nodes }, (_, i) => podCidrOf(own.podCidr, i));
  // Routes to the pods of other machines stay with the bridge, and look like anybody's.
  const isInPlace = existsSync(`/proc/sys/net/ipv4/conf/${bridgeName(stored.id)}`);
  // Without a node it has its networks in name only.
  return { ...own, notes: options.controlPlaneOnly ? [] : checkNetworks(own, isInPlace ? [] : ofNodes, claims) };
}

/** Returns what is not as usual, a line each. Throws a UsageError for what can't be, before anything is made. */
export function settle(options: UpOptions, dir: DataDir, given: ReadonlySet<string>): string[] {
  return alone(() => {
    const stored = dir.read();
    const wrongClock = clockProblem(Date.now(), validitiesOf(dir.file("pki")));
    if (wrongClock) throw new UsageError(wrongClock);
    const damage = stored && stateProblems(dir, stored, false, Date.now()).find(preventsStart);
    if (damage) throw new UsageError(`${damage.message} (${damage.code}): ${damage.remedy}`);
    const reserved = stored ? [] : reservedBy(options.name);
    const avoided = given.has("pod-cidr") || given.has("service-cidr") || options.controlPlaneOnly ? [] : claimsOfNeighbours(reserved);
    const { notes, ...networks } = settleNetworks(options, stored, given, [...machineClaims(stored?.id), ...avoided]);
    podCidrOf(networks.podCidr, options.nodes - 1);
    const ipv6 = stored ? stored.ipv6 : options.ipv6;
    const others = neighbours().filter((n) => n.id !== stored?.id);
    checkIPv6(
      ipv6 ?? {},
      others.map((n) => n.ipv6 ?? n),
    );
    checkNodesV6(ipv6 ?? {}, options.nodes);
    // All API servers of a cluster have the same port.
    const asked = given.has("port") || (stored !== undefined && readMembership(dir) !== undefined);
    // The process in front of several control planes outlives an `up` that was killed, and keeps its port.
    const kept = (stored?.controlPlanes ?? 1) > 1;
    const port = kept
      ? { port: options.port, notes: [] }
      : choosePort(options.port, asked, portHolder(stored?.id, !options.controlPlaneOnly, asked, reserved));
    const opened = dir.open({ ...options, ...networks }, given);
    // What else changes goes on record when the start is ready for it, such as another number of control planes.
    const owner = options.owner ?? stored?.owner;
    const cluster = {
      ...(stored ?? opened),
      name: options.name ?? stored?.name,
      port: port.port,
      owner: owner?.uid === 0 ? undefined : owner,
    };
    dir.write(cluster);
    if (!options.controlPlaneOnly)
      tellNeighbours(cluster.runDir, { id: cluster.id, dataDir: dir.path, ...networks, ...(ipv6 ? { ipv6 } : {}), port: port.port });
    const broken = stored && existsSync(faultsFile(stored));
    const behind = clockBehind(Date.now(), ownAge());
    return [
      ...(notes.length > 0 ? [notes.join("; ")] : []),
      ...port.notes,
      ...(broken
        ? [`network faults are injected between hosts: ${remedy("hosts list")} shows them, ${remedy("hosts heal")} removes them`]
        : []),
      ...(behind ? [behind] : []),
    ];
  });
}
