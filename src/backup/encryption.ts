// Decrypts and re-encrypts stored objects when a cluster with encryption at rest is restored or
// cloned.

import { existsSync } from "node:fs";
import { UsageError } from "../api/options/usage-error.ts";
import type { Encryption } from "../apiserver/encryption/mod.ts";
import { nodeFileCopyOf, readManifestEdits } from "../cluster/model/manifest-edits.ts";
import {
  type ClusterSpec,
  ENCRYPTION_ARGUMENT,
  ENCRYPTION_FILE,
  userEncryptionConfig,
} from "../cluster/model/spec.ts";
import {
  isEncrypted,
  relativeKeyOf,
  type StoredObject,
  storePrefixOf,
} from "../cluster/model/stored-object.ts";
import { copyOf, originalOf } from "../components/model/paths.ts";

/** In a kind cluster, the API server's manifest has the last word. */
export function encryptionConfigOf(spec: ClusterSpec, dataDir: string): string | undefined {
  const edits = readManifestEdits(dataDir, "kube-apiserver");
  if (edits?.encryptionConfig)
    return nodeFileCopyOf(dataDir, "kube-apiserver", edits.encryptionConfig);
  if (edits?.removedFlags.includes(ENCRYPTION_ARGUMENT)) return undefined;
  const file = spec.encryptionKey ? ENCRYPTION_FILE : userEncryptionConfig(spec);
  if (!file) return undefined;
  // The original may have an edit that the cluster has not accepted.
  const copy = copyOf(file, dataDir);
  return existsSync(copy) ? copy : originalOf(file, dataDir);
}

/**
 * Opens the cluster's encryption providers, which the caller must close. Returns undefined if
 * encryption at rest is off.
 */
export async function openClusterEncryption(
  spec: ClusterSpec,
  dataDir: string,
): Promise<Encryption | undefined> {
  const path = encryptionConfigOf(spec, dataDir);
  if (!path) return undefined;
  const { Encryption } = await import("../apiserver/encryption/mod.ts");
  return Encryption.open({ path, reload: false }).catch((error: Error) => {
    const message = `the cluster's encryption configuration ${path} can't be used: ${error.message}`;
    const original = readManifestEdits(dataDir, "kube-apiserver")?.encryptionConfig;
    throw new UsageError(
      original ? message.replaceAll(path, `${original} of the control plane node`) : message,
    );
  });
}

/** @throws UsageError for an object that a copy of the cluster could not decrypt */
export async function checkDecryptable(
  objects: readonly StoredObject[],
  spec: ClusterSpec,
  dataDir: string,
): Promise<void> {
  const prefix = storePrefixOf(spec);
  const refusal = (object: StoredObject, why: string): Error =>
    new UsageError(
      `a copy could not decrypt ${relativeKeyOf(object, prefix)}: ${why}. Start the API server with its key in --${ENCRYPTION_ARGUMENT}, and try again`,
    );
  const encrypted = objects.filter(isEncrypted);
  if (encrypted[0] && !encryptionConfigOf(spec, dataDir))
    throw refusal(encrypted[0], "the cluster has no encryption configuration");
  // A KMS keeps its keys itself, and need not be reachable from here.
  const withLocalKey = encrypted.filter(
    ({ value }) => Buffer.from(value.subarray(8, 12)).toString() !== "kms:",
  );
  if (withLocalKey.length === 0) return;
  const encryption = (await openClusterEncryption(spec, dataDir))!;
  using _ = { [Symbol.dispose]: () => encryption.close() };
  for (const object of withLocalKey)
    await encryption
      .unseal(prefix, relativeKeyOf(object, prefix), object.value)
      .catch((error: Error) => {
        throw refusal(object, error.message);
      });
}

/** Edits encrypted objects as plaintext. Returns the changed ones, keyed by the original object. */
export async function editEncrypted(
  objects: readonly StoredObject[],
  spec: ClusterSpec,
  dataDir: string,
  edit: (object: StoredObject) => StoredObject,
): Promise<Map<StoredObject, StoredObject>> {
  const changes = new Map<StoredObject, StoredObject>();
  const encryption = objects.length > 0 ? await openClusterEncryption(spec, dataDir) : undefined;
  if (!encryption) return changes;
  using _ = { [Symbol.dispose]: () => encryption.close() };
  const prefix = storePrefixOf(spec);
  for (const object of objects) {
    const path = relativeKeyOf(object, prefix);
    const plain = { ...object, value: await encryption.unseal(prefix, path, object.value) };
    const changed = edit(plain);
    if (changed !== plain)
      changes.set(object, { ...object, value: encryption.seal(prefix, path, changed.value) });
  }
  return changes;
}

/** Applies `edit` to the objects at some paths, also to the encrypted ones whose key is at hand. */
export async function editAll(
  objects: readonly StoredObject[],
  cluster: ClusterSpec,
  dataDir: string,
  isAffected: (path: string) => boolean,
  edit: (object: StoredObject) => StoredObject,
  onFailure: (error: Error) => void = () => {},
): Promise<StoredObject[]> {
  const prefix = storePrefixOf(cluster);
  const encrypted = objects.filter((o) => isEncrypted(o) && isAffected(relativeKeyOf(o, prefix)));
  // A KMS that is down must not prevent a restore.
  const changes = await editEncrypted(encrypted, cluster, dataDir, edit).catch(onFailure);
  return objects.map((object) => changes?.get(object) ?? edit(object));
}
