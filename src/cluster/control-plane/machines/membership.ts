// membership.json: exists on every control plane machine once the cluster has been prepared for multiple control plane machines.

import { randomUUID } from "node:crypto";
import { UsageError } from "../../../api/options/usage-error.ts";
import { readJson, writeDurable } from "../../../platform/files.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import { roleOf } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { remedy } from "../../model/remedy.ts";
import type { ResolvedSpec } from "../../model/spec.ts";
import { SpecError } from "../../model/spec-error.ts";
import { apiServerPortOf } from "../../model/spec-values.ts";

export const MEMBERSHIP_FILE = "membership.json";

/** The name of the startup progress step that waits until enough machines are up for an etcd quorum. */
export const QUORUM_STEP = "etcd quorum";

export interface Membership {
  /**
   * Makes this machine's identity in leader elections unique. It is the same after a restart,
   * so that the machine need not wait for its own leases to expire.
   */
  id: string;
  /** The ports of this machine's etcd member. Absent until they are chosen, and with an external etcd. */
  ports?: { client: number; peer: number };
  /** The last known API server URLs of the other control plane machines, by name. Absent until this machine's record is published. */
  peers?: Record<string, string>;
  /** The URL through which this machine joined. */
  joinedBy?: string;
  /** The URL of an API server of a newer generation of the cluster. Once it is set, this machine no longer serves. */
  supersededBy?: string;
  /** Set until the join is complete and the etcd learner has been promoted to a voting member. */
  joining?: {
    /** The URL of the API server through which this machine joins. */
    server: string;
    /** The client URLs of the members that existed before the join. */
    endpoints: string[];
  };
}

export const newMembership = (): Membership => ({ id: randomUUID() });

export const electionIdentity = (name: string, { id }: Membership): string => `${name}_${id}`;

export const readMembership = (dir: DataDir): Membership | undefined => readJson<Membership>(dir.file(MEMBERSHIP_FILE));

export function writeMembership(dir: DataDir, membership: Membership): void {
  writeDurable(dir.file(MEMBERSHIP_FILE), `${JSON.stringify(membership, null, 2)}\n`);
}

/** Throws UsageError if the spec has settings that `up` does not support in a cluster with multiple control plane machines. */
export function checkMemberSpec(dir: DataDir, stored: ClusterFile, { port, nodes, controlPlanes, runtime }: ResolvedSpec): void {
  const isMember = readMembership(dir) !== undefined;
  if (roleOf(stored) === "control-plane" && !isMember)
    throw new UsageError(`the join in ${dir.path} was interrupted: run the same 'kubun join' line again`);
  if (!isMember) return;
  const specError = (field: string, why: string) =>
    new SpecError(`${field}: this cluster has or expects several control plane machines, ${why}`);
  if (controlPlanes > 1)
    throw specError(`{controlPlane.replicas} ${controlPlanes}`, `which ${remedy("token create --control-plane")} adds`);
  if (port !== apiServerPortOf(stored))
    throw specError(`{apiServer.port} ${port}`, `whose API servers all use port ${apiServerPortOf(stored)}`);
  if (roleOf(stored) === "control-plane" && (nodes > 1 || runtime === "none"))
    throw specError(runtime === "none" ? "{controlPlane.only}" : `{nodes.count} ${nodes}`, "and one that joined has exactly one node");
}
