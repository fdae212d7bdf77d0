// The certificates and kubeconfigs of a local cluster. A component's start renews those that are
// about to expire.
import { readdirSync } from "node:fs";
import { HttpTransport } from "../../client/http.ts";
import { loadKubeconfig, readKubeconfig } from "../../client/kubeconfig.ts";
import { namespaces } from "../../client/resources.ts";
import { writeAtomic } from "../../platform/files.ts";
import { urlPort } from "../../platform/url-port.ts";
import { ADMIN_GROUP, adminSpec } from "../credentials/admin-spec.ts";
import { issueApiServerCertificates } from "../credentials/api-server.ts";
import {
  contextName,
  kubeconfigText,
  writeKubeconfig,
} from "../credentials/kubeconfig/kubeconfig.ts";
import { type LeafSpec, Pki } from "../credentials/pki.ts";
import { Renewal } from "../credentials/renewal.ts";
import { hostNetwork } from "../machine/hosts/addresses.ts";
import { firstNodeAddress, nodeName } from "../model/node-layout.ts";
import { certificateSpecs, type NodeCertificates } from "../node/credentials.ts";
import {
  giveToOwner,
  type LocalCluster,
  type LocalPart,
  lockDirectory,
  reread,
} from "./directory.ts";
import { nodeAddress } from "./hosts.ts";
import { fileNameOf, type Instance, parts } from "./parts.ts";
import { waitForPart } from "./processes.ts";

/** Without a part, the identity that creates the objects which a component's installer would. */
type Identity = Instance | { part?: undefined; index: number };

const baseNameOf = ({ part, index }: Identity): string =>
  `${part ? fileNameOf({ part, index }) : `setup${index === 0 ? "" : `-${index + 1}`}`}-client`;

export const kubeconfigOf = ({ dir }: LocalCluster, identity: Identity): string =>
  dir.file("pki", `${baseNameOf(identity)}.kubeconfig`);

export const nodeCertificates = (
  { cluster }: LocalCluster,
  index: number,
): NodeCertificates<LeafSpec> =>
  certificateSpecs(nodeName(cluster, index), nodeAddress(cluster, index));

function clientSpec(local: LocalCluster, identity: Identity): LeafSpec {
  if (identity.part === "kubelet") return nodeCertificates(local, identity.index).kubelet;
  const name = baseNameOf(identity);
  return identity.part
    ? { name, commonName: parts[identity.part].user! }
    : { name, commonName: "system:kubun", organizations: [ADMIN_GROUP] };
}

function identitiesOf({ part, index }: Instance): Identity[] {
  const identities: Identity[] = [{ index }];
  if (part !== "apiserver") identities.push({ part, index });
  // Calico's CNI plugin runs in the kubelet's process.
  if (part === "kubelet") identities.push({ part: "calico node", index });
  return identities;
}

/** Another node reaches the API server at an address that is newer than its certificate. */
async function forNode({ cluster, part, index }: LocalPart, text: string): Promise<string> {
  if (index === 0 || !parts[part].isOnNode) return text;
  const config = await readKubeconfig(text, "");
  Object.assign(config.clusters![0]!.cluster!, {
    server: `https://${hostNetwork(cluster.hostCidr!).gateway}:${urlPort(cluster.server!)}`,
    "tls-server-name": "kubernetes",
  });
  return JSON.stringify(config);
}

/** Creates what this part needs. The first also creates the CA. */
export async function prepareCredentials(local: LocalPart): Promise<void> {
  const { dir, cluster, part, index, flags } = local;
  using _ = await lockDirectory(dir.path);
  const pki = Pki.open(dir.file("pki"));
  const accessAs = (spec: LeafSpec) => {
    const { cert, key } = pki.leaf(spec);
    return {
      name: contextName(dir.path),
      server: cluster.server!,
      caPem: pki.caBundle,
      certPem: cert,
      keyPem: key,
    };
  };
  for (const identity of identitiesOf(local)) {
    const text = kubeconfigText(accessAs(clientSpec(local, identity)));
    writeAtomic(kubeconfigOf(local, identity), await forNode(local, text), 0o600);
  }
  if (part === "kubelet") pki.leaf(nodeCertificates(local, index).serving);
  if (part === "apiserver") {
    const renewal = new Renewal();
    const addresses = ["bind-address", "advertise-address"].flatMap(
      (flag) => flags.get(flag) ?? [],
    );
    issueApiServerCertificates(renewal, pki, dir, cluster, [
      firstNodeAddress(cluster),
      ...addresses,
    ]);
    await renewal.stop();
    await writeKubeconfig(dir.file("admin.kubeconfig"), accessAs(adminSpec));
    giveToOwner(dir, [dir.file("admin.kubeconfig")]);
  }
  const names = readdirSync(dir.file("pki"), { recursive: true, encoding: "utf8" });
  giveToOwner(dir, [dir.file("pki"), ...names.map((name) => dir.file("pki", name))]);
}

export const connectAs = async (local: LocalCluster, identity: Identity): Promise<HttpTransport> =>
  new HttpTransport(await loadKubeconfig(kubeconfigOf(local, identity)));

export const connectAsAdmin = (local: LocalPart): Promise<HttpTransport> =>
  connectAs(local, { index: local.index });

/** Prepares a client's credentials, and returns once the API server accepts them. */
export async function waitForApiServer(local: LocalPart): Promise<LocalPart> {
  let prepared: LocalPart | undefined;
  await waitForPart(local, { part: "apiserver", index: 0 }, async () => {
    // The API server records its port when it starts.
    const current = reread(local);
    if (current.cluster.server !== prepared?.cluster.server) await prepareCredentials(current);
    prepared = current;
    const api = await connectAsAdmin(local);
    await api.get({ ...namespaces, name: "kube-system" }).finally(() => api.close());
  });
  return reread(local);
}
