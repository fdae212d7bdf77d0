// Writes what `kubeadm init` leaves in /etc/kubernetes before the control plane starts.
import { existsSync, mkdirSync } from "node:fs";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { releaseOf } from "../../api/version.ts";
import type { Pki } from "../../cluster/credentials/pki.ts";
import type { Certificate, Renewal } from "../../cluster/credentials/renewal.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { versionOf } from "../../components/model/features.ts";
import { logger } from "../../platform/log.ts";
import { resolveInside } from "../../runtime/images/layer.ts";
import { credentialFiles, issueKubeadmCertificates } from "./credentials.ts";
import { type NodeFile, writeGeneratedFiles } from "./generated-files.ts";
import { controlPlaneComponents } from "./images.ts";
import { FLEX_VOLUME_DIR, staticPodManifest } from "./manifests.ts";
import { type ControlPlaneHost, KUBERNETES_DIR, manifestFile } from "./node.ts";
import { Patches } from "./patches.ts";

/** A rootless node cannot create every directory in /usr, and nothing reads this one. */
function createFlexVolumeDir(root: string): void {
  try {
    mkdirSync(resolveInside(root, FLEX_VOLUME_DIR), { recursive: true, mode: 0o755 });
  } catch (err) {
    logger("kubun").info("Leaving out the FlexVolume directory", { err }, 2);
  }
}

async function manifestFiles(host: ControlPlaneHost, root: string): Promise<NodeFile[]> {
  const { cluster } = host;
  const patches = new Patches(cluster.kubeadm, host.name, root);
  const hasDirectory = (path: string): boolean => existsSync(resolveInside(root, path));
  const files: NodeFile[] = [];
  for (const component of controlPlaneComponents) {
    // As with kubeadm, an external etcd has no pod.
    if (component === "etcd" && cluster.etcd) continue;
    const pod = await patches.apply(component, staticPodManifest(component, host, hasDirectory));
    files.push({
      path: manifestFile(component),
      text: encodeYaml(pod),
      mode: 0o600,
      // A default in place of a manifest that was moved away could name other data, or no encryption.
      kind: "removable",
      variables: [host.address, releaseOf(versionOf(cluster))],
    });
  }
  return files;
}

/**
 * The API server's certificates must exist. Returns the certificate of super-admin.conf.
 * @param root where this process sees the node's root directory
 */
export async function prepareControlPlaneNode(
  { dir, renewal }: { dir: DataDir; renewal: Renewal },
  pki: Pki,
  host: ControlPlaneHost,
  root: string,
): Promise<Certificate> {
  const superAdmin = issueKubeadmCertificates(renewal, pki, dir, host);
  createFlexVolumeDir(root);
  const files = [...credentialFiles(dir, host), ...(await manifestFiles(host, root))];
  writeGeneratedFiles(root, KUBERNETES_DIR, files);
  if (host.cluster.restoredFrom && host.cluster.server === undefined)
    (await import("./restore-edits.ts")).restoreEdits(dir.path, host, root, files);
  return superAdmin;
}
