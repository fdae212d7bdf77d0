// Reads the objects of a cluster that is to be cloned.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Encryption } from "../../apiserver/encryption/mod.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { HISTORY_DIR } from "../../cluster/model/history-settings.ts";
import { controlPlaneDirs } from "../../cluster/model/members.ts";
import {
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../../cluster/model/stored-object.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { hasStoreQuorum, readObjects } from "../../cluster/processes/read-objects.ts";
import { checkDecryptable, openClusterEncryption } from "../encryption.ts";
import { rewind, type Snapshot } from "./rewind.ts";

export interface SourceOptions {
  /** Reads the objects as they were at this time, in milliseconds since the epoch. */
  at?: number | undefined;
  /** Receives progress messages for the user. */
  note(line: string): void;
}

async function decrypt(
  { objects, prefix }: Snapshot,
  encryption: Encryption,
): Promise<StoredObject[]> {
  const plain: StoredObject[] = [];
  for (const object of objects) {
    const path = relativeKeyOf(object, prefix);
    const value = await encryption.unseal(prefix, path, object.value).catch((error: Error) => {
      throw new UsageError(`${path} can't be decrypted with the cluster's keys: ${error.message}`);
    });
    plain.push({ ...object, value });
  }
  return plain;
}

/** All objects at one revision, decrypted. Nothing is written to the source. */
export async function readSource(
  dataDir: string,
  cluster: ClusterFile,
  { at, note }: SourceOptions,
): Promise<Snapshot> {
  // The library comes here without asking `nextStep`.
  if (cluster.operation?.kind === "delete")
    throw new UsageError(`${clusterTitle({ path: dataDir })} is partly deleted`);
  if (cluster.worker)
    throw new UsageError(
      `${dataDir} holds a worker node: clone the cluster on a control plane's machine`,
    );
  const pages = await Array.fromAsync(readObjects({ path: dataDir }, cluster, note));
  const snapshot: Snapshot = {
    prefix: storePrefixOf(cluster),
    revision: pages[0]!.revision,
    objects: pages.flatMap(({ objects }) => objects),
  };
  if (snapshot.objects.length === 0)
    throw new UsageError(`${clusterTitle({ path: dataDir })} has no objects: start it once`);
  if (at !== undefined) {
    const histories = controlPlaneDirs(dataDir).map((dir) => join(dir, HISTORY_DIR));
    const isRunning = await hasStoreQuorum(cluster);
    snapshot.objects = await rewind(
      snapshot,
      at,
      histories.filter((dir) => existsSync(dir)),
      isRunning,
    );
  }
  const encryption = await openClusterEncryption(cluster, dataDir);
  if (!encryption) await checkDecryptable(snapshot.objects, cluster, dataDir);
  try {
    return encryption ? { ...snapshot, objects: await decrypt(snapshot, encryption) } : snapshot;
  } finally {
    encryption?.close();
  }
}
