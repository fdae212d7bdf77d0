// The certificates and kubeconfigs of a local cluster. A component's start renews those that are
// about to expire.
import { readdirSync } from "node:fs";
import { HttpTransport } from "../../client/http.ts";
import { loadKubeconfig } from "../../client/kubeconfig.ts";
import { writeAtomic } from "../../platform/files.ts";
import { ADMIN_GROUP, adminSpec, issueApiServerCertificates } from "../certificates/api-server.ts";
import { type LeafSpec, Pki } from "../certificates/pki.ts";
import { Renewal } from "../certificates/renewal.ts";
import { contextName, kubeconfigText, writeKubeconfig } from "../kubeconfig/kubeconfig.ts";
import { API_URL } from "../model/local-cluster.ts";
import { firstNodeAddress, nodeName } from "../model/node-layout.ts";
import { certificateSpecs, type NodeCertificates } from "../node/credentials.ts";
import { giveToOwner, type LocalCluster, lockDirectory } from "./directory.ts";
import { fileNameOf, type PartName, parts } from "./parts.ts";

/** "setup" creates the objects that a component's installer would. */
type Identity = PartName | "setup";

const baseNameOf = (identity: Identity): string =>
  `${identity === "setup" ? identity : fileNameOf(identity)}-client`;

export const kubeconfigOf = ({ dir }: LocalCluster, identity: Identity): string =>
  dir.file("pki", `${baseNameOf(identity)}.kubeconfig`);

export const nodeCertificates = ({ cluster }: LocalCluster): NodeCertificates<LeafSpec> =>
  certificateSpecs(nodeName(cluster, 0), firstNodeAddress(cluster));

function clientSpec(local: LocalCluster, identity: Identity): LeafSpec {
  if (identity === "kubelet") return nodeCertificates(local).kubelet;
  const name = baseNameOf(identity);
  return identity === "setup"
    ? { name, commonName: "system:kubun", organizations: [ADMIN_GROUP] }
    : { name, commonName: parts[identity].user! };
}

function identitiesOf(part: PartName): Identity[] {
  if (part === "apiserver") return ["setup"];
  // Calico's CNI plugin runs in the kubelet's process.
  return part === "kubelet" ? ["setup", part, "calico node"] : ["setup", part];
}

/** Creates what this part needs, and the CA if it is the first. */
export async function prepareCredentials(local: LocalCluster, part: PartName): Promise<void> {
  const { dir, cluster } = local;
  using _ = await lockDirectory(dir.path);
  const pki = Pki.open(dir.file("pki"));
  const accessAs = (spec: LeafSpec) => {
    const { cert, key } = pki.leaf(spec);
    return {
      name: contextName(dir.path),
      server: API_URL,
      caPem: pki.caBundle,
      certPem: cert,
      keyPem: key,
    };
  };
  for (const identity of identitiesOf(part)) {
    const text = kubeconfigText(accessAs(clientSpec(local, identity)));
    writeAtomic(kubeconfigOf(local, identity), text, 0o600);
  }
  if (part === "kubelet") pki.leaf(nodeCertificates(local).serving);
  if (part === "apiserver") {
    const renewal = new Renewal();
    issueApiServerCertificates(renewal, pki, dir, cluster, [firstNodeAddress(cluster)]);
    await renewal.stop();
    await writeKubeconfig(dir.file("admin.kubeconfig"), accessAs(adminSpec));
    giveToOwner(dir, [dir.file("admin.kubeconfig")]);
  }
  const names = readdirSync(dir.file("pki"), { recursive: true, encoding: "utf8" });
  giveToOwner(dir, [dir.file("pki"), ...names.map((name) => dir.file("pki", name))]);
}

export const connectAs = async (local: LocalCluster, identity: Identity): Promise<HttpTransport> =>
  new HttpTransport(await loadKubeconfig(kubeconfigOf(local, identity)));
