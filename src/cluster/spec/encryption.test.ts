import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDir } from "../model/data-dir.ts";
import { type ClusterSpec, ENCRYPTION_FILE } from "../model/spec.ts";
import { checkEncryption, prepareEncryption } from "./encryption.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-secrets-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const newDir = () => new DataDir(mkdtempSync(join(root, "d")));
const plain: ClusterSpec = {
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
};
const on = { ...plain, secretsEncryption: true };

test("the key is private, and stays the same after a crash and when encryption is switched off and on", () => {
  const dir = newDir();
  expect(prepareEncryption(plain, dir)).toBeUndefined();
  const encryptionKey = prepareEncryption(on, dir);
  const first = readFileSync(dir.file(ENCRYPTION_FILE), "utf8");
  expect(statSync(dir.file(ENCRYPTION_FILE)).mode & 0o777).toBe(0o600);
  expect(prepareEncryption(on, dir)).toBe(encryptionKey);
  expect(prepareEncryption({ ...plain, secretsEncryption: false, encryptionKey }, dir)).toBe(
    encryptionKey,
  );
  prepareEncryption({ ...on, encryptionKey }, dir);
  expect(readFileSync(dir.file(ENCRYPTION_FILE), "utf8")).toBe(first);
});

test("a cluster does not start without its key, or with another one", () => {
  const dir = newDir();
  const stored = { ...on, encryptionKey: prepareEncryption(on, dir) };
  expect(() => checkEncryption(stored, stored, dir)).not.toThrow();
  for (const content of [
    "",
    "{}",
    readFileSync(dir.file(ENCRYPTION_FILE), "utf8").replace(stored.encryptionKey!, "other"),
  ]) {
    writeFileSync(dir.file(ENCRYPTION_FILE), content);
    expect(() => checkEncryption(stored, stored, dir)).toThrow("restore the file from a backup");
  }
});

test("the user's own EncryptionConfiguration is dropped only explicitly", () => {
  const stored = { ...plain, apiServerArgs: ["encryption-provider-config=/etc/keys.yaml"] };
  const check = (settings: Partial<ClusterSpec>) => () =>
    checkEncryption({ ...stored, ...settings }, stored, newDir());
  expect(check({ apiServerArgs: ["anonymous-auth=false"] })).toThrow(
    "can't read those objects without it",
  );
  expect(check({ secretsEncryption: true })).toThrow("can't be used in a cluster that has");
  expect(check({ apiServerArgs: ["encryption-provider-config="] })).not.toThrow();
});
