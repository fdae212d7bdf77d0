// Connects to a cluster's external etcd, by the record that a move has left there.

import { UsageError } from "../../api/options/usage-error.ts";
import { etcdTls } from "../../client/etcd/external.ts";
import { EtcdClient } from "../../client/etcd/grpc.ts";
import { prefixEnd } from "../../client/etcd/prefix.ts";
import { ShiftedStore } from "../../client/etcd/shifted.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { EtcdSettings } from "../model/spec.ts";
import { BOOTSTRAPPED_RESOURCES, MOVE_RECORD_KEY, storePrefixOf } from "../model/stored-object.ts";

export interface MoveRecord {
  version: 1;
  /** The ID in the cluster.json of the machine that made the move. */
  owner: string;
  /** False while the objects are being copied into this etcd. */
  isComplete: boolean;
  /** Set when the cluster begins to move away. */
  isReleased?: boolean;
  /** A resourceVersion is etcd's revision plus this. */
  revisionOffset: number;
}

export const moveRecordKey = (etcd: EtcdSettings): Uint8Array =>
  Buffer.from(storePrefixOf({ etcd }) + MOVE_RECORD_KEY);

export const describeEtcd = ({ servers, prefix }: EtcdSettings): string =>
  `${prefix} in the etcd at ${servers.join()}`;

export const etcdClientOf = (etcd: EtcdSettings, logsFailures = false): StoreClient =>
  new EtcdClient({ endpoints: etcd.servers, tls: etcdTls(etcd), logsFailures });

export async function readMoveRecord(
  client: StoreClient,
  etcd: EtcdSettings,
): Promise<(MoveRecord & { modRevision: number }) | undefined> {
  const [pair] = (await client.range(moveRecordKey(etcd))).kvs;
  if (!pair) return undefined;
  const record = JSON.parse(Buffer.from(pair.value).toString()) as MoveRecord;
  if (record.version !== 1)
    throw new UsageError(`${describeEtcd(etcd)} was written by a newer version of kubun`);
  return { ...record, modRevision: pair.modRevision };
}

/** Meaningful only for a cluster that has started before. */
export async function isWiped(client: StoreClient, etcd: EtcdSettings): Promise<boolean> {
  for (const resource of BOOTSTRAPPED_RESOURCES) {
    const prefix = `${storePrefixOf({ etcd })}${resource}/`;
    const end = prefixEnd(prefix);
    if ((await client.range(Buffer.from(prefix), { end, countOnly: true })).count > 0) return false;
  }
  return true;
}

/** Returns a client whose revisions are the cluster's resourceVersions. The caller closes it. */
export async function openExternalStore(
  etcd: EtcdSettings,
  logsFailures = false,
): Promise<StoreClient> {
  const client = etcdClientOf(etcd, logsFailures);
  try {
    const record = await readMoveRecord(client, etcd);
    if (record?.isComplete === false)
      throw new UsageError(
        `${describeEtcd(etcd)} holds a part of a cluster whose move has not finished: repeat that move, or choose another --etcd-prefix`,
      );
    return record?.revisionOffset ? new ShiftedStore(client, record.revisionOffset) : client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
