// membership.json: present on each control plane machine of a cluster that has, or expects, several.
import { randomUUID } from "node:crypto";
import { readJson, writeDurable } from "../../../platform/files.ts";
import type { DataDir } from "../../model/data-dir.ts";

export const MEMBERSHIP_FILE = "membership.json";

export interface Membership {
  /**
   * Makes this machine's identity in leader elections unique. It is the same after a restart,
   * so that the machine need not wait for its own leases to expire.
   */
  id: string;
  /** Of its etcd member. Absent until they are chosen, and with an external etcd. */
  ports?: { client: number; peer: number };
  /** Set until the join is complete, and the etcd member votes. */
  joining?: {
    /** Client URLs of the members that were there. */
    endpoints: string[];
  };
}

export const newMembership = (): Membership => ({ id: randomUUID() });

export const electionIdentity = (name: string, { id }: Membership): string => `${name}_${id}`;

export const readMembership = (dir: DataDir): Membership | undefined => readJson<Membership>(dir.file(MEMBERSHIP_FILE));

export function writeMembership(dir: DataDir, membership: Membership): void {
  writeDurable(dir.file(MEMBERSHIP_FILE), `${JSON.stringify(membership, null, 2)}\n`);
}
