// Writes kubeconfigs. In a shared file such as ~/.kube/config, other entries are preserved, as with
// kind and minikube.
import { createHash } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { UsageError } from "../../../api/options/usage-error.ts";
import { withUsageError } from "../../../components/model/flag-errors.ts";
import { readText } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { whyUnwritable } from "../../../platform/writable.ts";
import type { ClusterFile, RunState } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import type { Owner } from "../../model/owner.ts";
import type { KeyPair } from "../pki.ts";
import type { Certificate } from "../renewal.ts";
import {
  type ClusterAccess,
  type Credentials,
  type Identity,
  KubeconfigDocument,
  restoredClusterExtension,
} from "./entries.ts";
import { updateSharedFile, updateSharedFileIfExists } from "./shared-file.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");

/**
 * The name of a cluster in kubeconfigs. An unnamed cluster uses its data directory's name (the
 * parent's, if it is hidden) and four hex digits of the path's hash.
 */
export function contextName(
  dataDir: string,
  { name, contextPrefix = "kubun" }: Pick<ClusterFile, "name" | "contextPrefix"> = {},
): string {
  if (name) return `${contextPrefix}-${name}`;
  const path = resolve(dataDir);
  const labelDir = basename(path).startsWith(".") ? dirname(path) : path;
  const label = basename(labelDir).replace(/[^\p{L}\p{N}._-]+/gu, "-");
  const digits = createHash("sha256").update(path).digest("hex").slice(0, 4);
  return ["kubun", ...(label && label !== "kubun" ? [label] : []), digits].join("-");
}

type Check = (entries: KubeconfigDocument, access: ClusterAccess) => void;

const identityOf = (cluster: ClusterFile | undefined, caPem: string): Identity => ({
  caPem,
  formerCas: cluster?.formerCas,
  restoredClusterId: cluster?.restoredFrom ? cluster.id : undefined,
});

/** A kubeconfig with one cluster, one user and one context, all certificates inside. */
export const kubeconfigText = ({
  name,
  server,
  caPem,
  restoredClusterId,
  certPem,
  keyPem,
}: ClusterAccess): string => `apiVersion: v1
kind: Config
clusters:
- name: ${name}
  cluster:
    server: ${server}
    certificate-authority-data: ${base64(caPem)}${restoredClusterId ? `\n    extensions: ${JSON.stringify([restoredClusterExtension(restoredClusterId)])}` : ""}
contexts:
- name: ${name}
  context:
    cluster: ${name}
    user: ${name}
current-context: ${name}
users:
- name: ${name}
  user:
    client-certificate-data: ${base64(certPem)}
    client-key-data: ${base64(keyPem)}
`;

/**
 * Writes the file, or updates an existing one. Throws UsageError if it is not a kubeconfig, or
 * can't be written.
 * @param owner becomes the owner of a root-owned file that holds only this cluster, unless it is
 *   root's own kubeconfig
 * @param check throws to leave an existing file as it is
 */
export function writeKubeconfig(
  file: string,
  access: ClusterAccess,
  owner?: Owner,
  check?: Check,
): Promise<void> {
  const fresh = kubeconfigText(access);
  const change = async (before: string | undefined) => {
    if (!before?.trim() || before === fresh) return fresh;
    const entries = await KubeconfigDocument.read(file, before);
    check?.(entries, access);
    entries.refresh(access);
    entries.add(access);
    return entries.text();
  };
  const isForOwner = (current: Owner, text: string) =>
    current.uid === 0 && text === fresh && !file.startsWith("/root/.kube/");
  return updateSharedFile(file, change, {
    ownerOf: (current, text) => (owner && isForOwner(current, text) ? owner : current),
    isSecret: true,
  });
}

/**
 * Replaces the previous certificate in a kubeconfig with the renewed one. Other content is
 * preserved, and a deleted file is not recreated.
 */
export function renewKubeconfig(file: string, credentials: Credentials): Promise<void> {
  return updateSharedFileIfExists(file, async (before) => {
    // Compare whole values, because one CA's text can be part of a bundle's.
    const values = new Set(before.split(/[^\w+/=]+/));
    const has = (pem: string) => values.has(base64(pem));
    if (has(credentials.caPem) ? has(credentials.certPem) : !credentials.formerCas) return before;
    const entries = await KubeconfigDocument.read(file, before);
    return entries.updateCertificates(credentials) ? entries.text() : before;
  });
}

/**
 * Writes the admin kubeconfig, and from now on keeps the certificate current in every kubeconfig
 * that the cluster has written.
 */
export async function maintainKubeconfigs(
  dir: DataDir,
  file: string,
  { server, caPem }: Pick<ClusterAccess, "server" | "caPem">,
  admin: Certificate,
): Promise<void> {
  const cluster = dir.readActive();
  const credentials = ({ cert, key }: KeyPair): Credentials => ({
    ...identityOf(cluster, caPem),
    certPem: cert,
    keyPem: key,
  });
  const renew = async (pair: KeyPair) => {
    const failures: unknown[] = [];
    // One at a time: two paths may lead to one file.
    for (const path of dir.read()?.kubeconfigs ?? [])
      await renewKubeconfig(path, credentials(pair)).catch((e: unknown) => failures.push(e));
    if (failures.length > 0) throw failures[0];
  };
  await writeKubeconfig(
    file,
    { name: contextName(dir.path, cluster), server, ...credentials(admin.current) },
    cluster?.owner,
  );
  admin.onRenewed(renew);
  // This start may have renewed the certificate.
  await renew(admin.current).catch((error: unknown) =>
    logger("kubun").error("Failed to update the certificate in a kubeconfig", error),
  );
}

/** Records that `file` holds the cluster's credentials. */
export function recordKubeconfig<C extends Pick<ClusterFile, "kubeconfig" | "kubeconfigs">>(
  cluster: C,
  file: string,
): C {
  const files = new Set([
    ...(cluster.kubeconfigs ?? []),
    ...(cluster.kubeconfig ? [cluster.kubeconfig] : []),
    file,
  ]);
  return { ...cluster, kubeconfigs: [...files] };
}

/**
 * Reads the admin credentials of a cluster that has been started at least once. Throws if this user
 * may not read the keys.
 */
export function adminAccess(
  dir: DataDir,
  cluster: ClusterFile & Pick<RunState, "server">,
): ClusterAccess {
  const read = (name: string) => readFileSync(dir.file("pki", name), "utf8");
  const credentials = {
    ...identityOf(cluster, read("ca.crt")),
    certPem: read("admin.crt"),
    keyPem: read("admin.key"),
  };
  return { name: contextName(dir.path, cluster), server: cluster.server, ...credentials };
}

/** Writes the administrator's credentials of a running cluster to one more file. */
export async function addKubeconfig(
  dir: DataDir,
  cluster: ClusterFile & RunState,
  file: string,
  check?: Check,
): Promise<void> {
  await writeKubeconfig(file, adminAccess(dir, cluster), cluster.owner, check);
  dir.update((record) => recordKubeconfig(record, file));
}

/** Removes a cluster from all of its kubeconfigs. Returns the messages of any failures. */
export async function removeFromKubeconfigs(dir: DataDir): Promise<string[]> {
  const [cluster, caPem] = [dir.read(), readText(dir.file("pki/ca.crt"))];
  if (!cluster || !caPem) return [];
  const identity = identityOf(cluster, caPem);
  const problems: string[] = [];
  for (const file of cluster.kubeconfigs ?? [cluster.kubeconfig ?? ""]) {
    if (file)
      await removeFromKubeconfig(file, identity).catch((error: Error) =>
        problems.push(error.message),
      );
  }
  return problems;
}

/**
 * The content of a kubeconfig that kubun created, after its cluster, user and context have been
 * removed.
 */
const EMPTY = `apiVersion: v1
kind: Config
clusters: []
contexts: []
current-context: ""
users: []
`;

/** Preflight check: throws UsageError if a cluster cannot be added to the file. */
export async function checkKubeconfig(file: string): Promise<void> {
  const reason = whyUnwritable(file, "file");
  if (reason)
    throw new UsageError(
      `${file} cannot be written, because ${reason}: correct that, or choose another file with --kubeconfig`,
    );
  if (!existsSync(file)) return;
  const text = withUsageError(`${file} can't be changed`, () => {
    if (!statSync(file).isFile()) throw new Error("it is not a regular file");
    return readTextFile(file);
  });
  if (text.trim()) await KubeconfigDocument.read(file, text);
}

/**
 * Removes the cluster with this CA from a file. Deletes a file that kubun created if it becomes
 * empty.
 */
export async function removeFromKubeconfig(file: string, identity: Identity): Promise<void> {
  if (!existsSync(file)) return;
  const remove = async (before: string | undefined) => {
    // Only the hashes of former CAs are known, so the text cannot be searched for them.
    if (
      !before?.includes(identity.formerCas ? "certificate-authority-data" : base64(identity.caPem))
    )
      return before;
    const entries = await KubeconfigDocument.read(file, before);
    if (!entries.has(identity)) return before;
    entries.remove(identity);
    return entries.text();
  };
  await updateSharedFile(file, remove, { deleteIfEquals: EMPTY });
}
