import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { Encryption } from "../apiserver/encryption/mod.ts";
import {
  editsFileOf,
  type ManifestEdits,
  nodeFileCopyOf,
} from "../cluster/model/manifest-edits.ts";
import { type ClusterSpec, ENCRYPTION_ARGUMENT, ENCRYPTION_FILE } from "../cluster/model/spec.ts";
import type { StoredObject } from "../cluster/model/stored-object.ts";
import { copyOf } from "../components/model/paths.ts";
import {
  checkDecryptable,
  editEncrypted,
  encryptionConfigOf,
  openClusterEncryption,
} from "./encryption.ts";
import {
  bytes,
  encryptionConfig,
  removeTemporaries,
  settings,
  storedObject,
  temporary,
  textOf,
  write,
} from "./testing.ts";

const NODE_FILE = "/etc/kubernetes/keys.yaml";

let dir: string;
let file: string;
let spec: ClusterSpec;

beforeEach(() => {
  dir = temporary();
  file = join(temporary(), "keys.json");
  write(file, encryptionConfig("first"));
  spec = { ...settings, apiServerArgs: [`${ENCRYPTION_ARGUMENT}=${file}`] };
});
afterEach(removeTemporaries);

const editManifest = (edits: Partial<ManifestEdits>): void =>
  write(
    editsFileOf(dir, "kube-apiserver"),
    JSON.stringify({ version: 1, removedFlags: [], ...edits }),
  );

async function withKeys<T>(use: (encryption: Encryption) => T | Promise<T>): Promise<T> {
  const encryption = await Encryption.open({ path: file, reload: false });
  return Promise.try(use, encryption).finally(() => encryption.close());
}

const secret = (name: string): Promise<StoredObject> =>
  withKeys((encryption) => ({
    ...storedObject(`secrets/default/${name}`, ""),
    value: encryption.seal("/registry/", `secrets/default/${name}`, bytes(name)),
  }));

test("the keys are those that the cluster has accepted, not a later edit of the user's file", () => {
  expect(encryptionConfigOf(spec, dir)).toBe(file);
  write(copyOf(file, dir));
  expect(encryptionConfigOf(spec, dir)).toBe(copyOf(file, dir));
});

test("a cluster with --secrets-encryption has its keys in the data directory", () =>
  expect(encryptionConfigOf({ ...settings, encryptionKey: "key" }, dir)).toBe(
    join(dir, ENCRYPTION_FILE),
  ));

test("an edited manifest overrides the spec only where it sets or removes the flag", () => {
  editManifest({ removedFlags: ["profiling"] });
  expect(encryptionConfigOf(spec, dir)).toBe(file);
  editManifest({ removedFlags: [ENCRYPTION_ARGUMENT] });
  expect(encryptionConfigOf(spec, dir)).toBeUndefined();
  editManifest({ encryptionConfig: NODE_FILE });
  expect(encryptionConfigOf(spec, dir)).toBe(nodeFileCopyOf(dir, "kube-apiserver", NODE_FILE));
});

test("an invalid configuration is reported by the path that the user knows", async () => {
  write(file, "{}");
  await expect(openClusterEncryption(spec, dir)).rejects.toThrow(`configuration ${file} can't be`);
  editManifest({ encryptionConfig: NODE_FILE });
  await expect(openClusterEncryption(spec, dir)).rejects.toThrow(
    `configuration ${NODE_FILE} of the control plane node can't be`,
  );
});

test("a copy is refused if any object needs a key that the cluster no longer has", async () => {
  const old = await secret("old");
  write(file, encryptionConfig("second"));
  const readable = [storedObject("configmaps/default/a", {}), await secret("new")];
  await checkDecryptable(readable, spec, dir);
  await expect(checkDecryptable([...readable, old], spec, dir)).rejects.toThrow(
    "a copy could not decrypt secrets/default/old: ",
  );
});

test("a cluster without keys is copied only if nothing is encrypted", async () => {
  const plain = storedObject("configmaps/default/a", {});
  await checkDecryptable([plain], settings, dir);
  await expect(checkDecryptable([plain, await secret("a")], settings, dir)).rejects.toThrow(
    "secrets/default/a: the cluster has no encryption configuration",
  );
});

test("objects of a KMS are copied without asking it, also beside those of local keys", async () => {
  const ofKms = storedObject("secrets/default/k", "k8s:enc:kms:v2:vault:sealed");
  await checkDecryptable([ofKms, await secret("a")], spec, dir);
  using open = spyOn(Encryption, "open");
  await checkDecryptable([ofKms], spec, dir);
  expect(open).not.toHaveBeenCalled();
});

test("an edited object is encrypted again, and the others are not rewritten", async () => {
  const [edited, kept] = [await secret("edited"), await secret("kept")];
  const changes = await editEncrypted([edited, kept], spec, dir, (object) =>
    textOf(object.value) === "edited" ? { ...object, value: bytes("new") } : object,
  );
  expect([...changes.keys()]).toEqual([edited]);
  const { key, value } = changes.get(edited)!;
  const plain = await withKeys((keys) => keys.read("/registry/", "secrets/default/edited", value));
  expect([key, textOf(plain)]).toEqual([edited.key, "new"]);
});

test("nothing is edited without keys, and no keys are needed to edit nothing", async () => {
  const edit = (object: StoredObject) => ({ ...object });
  expect(await editEncrypted([await secret("a")], settings, dir, edit)).toBeEmpty();
  write(file, "{}");
  expect(await editEncrypted([], spec, dir, edit)).toBeEmpty();
});
