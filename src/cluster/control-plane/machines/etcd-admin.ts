// The etcd client for CLI commands on a control plane machine. It fails over to other machines if
// the local member is down.

import type { DataDir } from "../../model/data-dir.ts";
import { EtcdMembers } from "./etcd-members.ts";
import { readMembership } from "./membership.ts";
import { httpsUrl, type MachineRecords } from "./records.ts";
import { etcdClientTls } from "./store-member.ts";

/**
 * Returns undefined unless the built-in etcd accepts peers. This machine's member is tried first.
 */
export function etcdMembersOf(dir: DataDir, records: MachineRecords): EtcdMembers | undefined {
  const { ports, joining } = readMembership(dir) ?? {};
  if (!ports) return undefined;
  const others = Array.from(records.values(), ({ etcd }) => etcd).filter(
    (url) => url !== undefined,
  );
  return new EtcdMembers(
    [httpsUrl("127.0.0.1", ports.client), ...new Set([...others, ...(joining?.endpoints ?? [])])],
    etcdClientTls(dir),
  );
}
