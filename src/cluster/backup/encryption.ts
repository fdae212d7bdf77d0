// Decrypts and re-encrypts stored objects when a cluster with encryption at rest is restored or
// cloned.
import { UsageError } from "../../api/options/usage-error.ts";
import type { Encryption } from "../../apiserver/encryption/mod.ts";
import { locatePath } from "../components/model/paths.ts";
import { type ClusterSpec, ENCRYPTION_FILE, userEncryptionConfig } from "../model/spec.ts";
import { relativeKeyOf, type StoredObject, storePrefixOf } from "./state.ts";

/**
 * Opens the cluster's encryption providers, which the caller must close. Returns undefined if
 * encryption at rest is off.
 */
export async function openClusterEncryption(
  spec: ClusterSpec,
  dataDir: string,
): Promise<Encryption | undefined> {
  const file = spec.encryptionKey ? ENCRYPTION_FILE : userEncryptionConfig(spec);
  if (!file) return undefined;
  const path = locatePath(file, "input", dataDir);
  const { Encryption } = await import("../../apiserver/encryption/mod.ts");
  return Encryption.open({ path, reload: false }).catch((error: Error) => {
    throw new UsageError(
      `the cluster's encryption configuration ${path} can't be used: ${error.message}`,
    );
  });
}

export const isEncrypted = ({ value }: StoredObject): boolean =>
  Buffer.from(value.subarray(0, 8)).toString() === "k8s:enc:";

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
