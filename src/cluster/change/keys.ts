// Keeps a user's EncryptionConfiguration from dropping a key that a stored object needs.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { mergeEncryptionConfigs } from "../../apiserver/encryption/merge.ts";
import { Encryption } from "../../apiserver/encryption/mod.ts";
import { MissingProviderError } from "../../apiserver/encryption/providers.ts";
import { readConfigText } from "../../apiserver/model/config-reloader.ts";
import { copyOf, digestOf, locatePath } from "../../components/model/paths.ts";
import { writeDurable } from "../../platform/files.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { memberDirs } from "../model/members.ts";
import { type ClusterSpec, ENCRYPTION_ARGUMENT, userEncryptionConfig } from "../model/spec.ts";
import {
  isEncrypted,
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../model/stored-object.ts";
import { readObjects } from "../processes/read-objects.ts";

/** The file of an EncryptionConfiguration, or undefined for no encryption. */
export type KeyFile = string | undefined;

type Reading = Uint8Array | Error;

interface Reader extends Disposable {
  read(object: StoredObject): Promise<Reading>;
}

async function openReader(path: KeyFile, prefix: string): Promise<Reader> {
  const encryption = path ? await Encryption.open({ path, reload: false }) : undefined;
  return {
    async read(object) {
      if (!encryption)
        return isEncrypted(object) ? new MissingProviderError("it is encrypted") : object.value;
      return encryption
        .read(prefix, relativeKeyOf(object, prefix), object.value)
        .catch((error: Error) => error);
    },
    [Symbol.dispose]: () => encryption?.close(),
  };
}

/** An object that was unreadable already is no loss, or it would block every repair. */
function lossOf(before: Reading, after: Reading): string | undefined {
  if (before instanceof MissingProviderError) return undefined;
  // This counts even if the earlier provider fails, as a KMS plugin does while it is down.
  if (after instanceof MissingProviderError) return after.message;
  if (before instanceof Error) return undefined;
  // aescbc does not notice every wrong key.
  const isSame = !(after instanceof Error) && Buffer.compare(before, after) === 0;
  return isSame ? undefined : "its key has been replaced by another of the same name";
}

/** Describes a stored object that `from` can read and `to` cannot, if there is one. */
export async function findLostObject(
  dir: DataDir,
  cluster: ClusterFile,
  from: KeyFile,
  to: KeyFile,
): Promise<string | undefined> {
  if ((from && digestOf(from)) === (to && digestOf(to))) return undefined;
  if (!cluster.etcd && !memberDirs(dir).some((member) => existsSync(`${member}/wal`)))
    return undefined;
  const prefix = storePrefixOf(cluster);
  using before = await openReader(from, prefix);
  using after = await openReader(to, prefix);
  for await (const { objects } of readObjects(dir, cluster, () => {}))
    for (const object of objects) {
      const loss = lossOf(await before.read(object), await after.read(object));
      if (loss) return `${relativeKeyOf(object, prefix)}: ${loss}`;
    }
  return undefined;
}

/** The copy of the keys that the cluster has last started with. */
export function savedKeysOf(spec: ClusterSpec, dataDir: string): KeyFile {
  const path = userEncryptionConfig(spec);
  return path && existsSync(copyOf(path, dataDir)) ? copyOf(path, dataDir) : undefined;
}

/**
 * @param file has the keys of `spec`, by default those that a start would read
 * @throws UsageError if they could not read an object that the cluster can read now
 */
export async function checkKeys(
  dir: DataDir,
  stored: ClusterFile,
  spec: ClusterSpec,
  file?: string,
): Promise<void> {
  const path = userEncryptionConfig(spec);
  const next = file ?? (path ? locatePath(path, "input", dir) : undefined);
  // Only an isolated node has this file. Its API server reads it there.
  if (next && !existsSync(next)) return;
  const saved = savedKeysOf(stored, dir.path);
  const lost = await findLostObject(dir, stored, saved, next);
  if (!lost) return;
  const subject = path ? resolve(dir.path, path) : `an API server without ${ENCRYPTION_ARGUMENT}`;
  const advice = saved
    ? `The cluster's keys are in ${saved}: keep its providers and keys, under their names, until every object has been rewritten.`
    : "Add the provider identity as the last one, until every object has been rewritten.";
  throw new UsageError(
    `${subject} cannot read the stored object ${lost}\nThe encryption configuration was not changed. ${advice}`,
  );
}

/**
 * Writes a configuration that encrypts as `earlier` did, and also reads what `attempted` has
 * written. Where the format cannot express that, it is `attempted`, which reads everything too.
 */
export async function writeMergedKeys(
  to: string,
  earlier: KeyFile,
  attempted: KeyFile,
): Promise<void> {
  const earlierText = earlier && (await readConfigText(earlier));
  const attemptedText = attempted && (await readConfigText(attempted));
  const merged = mergeEncryptionConfigs(earlierText, attemptedText);
  writeDurable(to, merged ?? attemptedText ?? earlierText!, 0o600);
}
