// The certificates, keys and kubeconfigs of a control plane node. The data directory has the
// originals, which are renewed, rotated and backed up there. The node gets copies, because a link
// would lead nowhere in a pod that mounts the directory.
import { joinHostPort } from "../../api/rules/ip.ts";
import { ADMIN_GROUP, adminSpec } from "../../cluster/credentials/admin-spec.ts";
import { type LeafSpec, Pki } from "../../cluster/credentials/pki.ts";
import type { Certificate, Renewal } from "../../cluster/credentials/renewal.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { readText } from "../../platform/files.ts";
import { clusterConfiguration } from "./documents.ts";
import { etcdTlsOf } from "./etcd-tls.ts";
import { kubeconfigOf } from "./flags.ts";
import type { NodeFile } from "./generated-files.ts";
import { kubeconfigText } from "./kubeconfig.ts";
import { ADMIN_CONF, type ControlPlaneHost, KUBERNETES_DIR, pkiFile, SUPER_ADMIN } from "./node.ts";

const superAdmin: LeafSpec = {
  name: "super-admin",
  commonName: SUPER_ADMIN,
  organizations: [ADMIN_GROUP],
};
const controllerManager = {
  name: "controller-manager",
  commonName: "system:kube-controller-manager",
};
const scheduler = { name: "scheduler", commonName: "system:kube-scheduler" };

/** Issues those that a cluster of `kubun up` lacks. Returns the certificate of super-admin.conf. */
export function issueKubeadmCertificates(
  renewal: Renewal,
  pki: Pki,
  dir: DataDir,
  host: ControlPlaneHost,
): Certificate {
  const etcd = Pki.open(dir.file("pki/etcd"), "etcd-ca");
  const document = clusterConfiguration(host);
  const { serverCertSANs = [], peerCertSANs = [] } = document.etcd.local;
  const member = (name: string, extraHosts: readonly string[]): LeafSpec => ({
    name,
    commonName: host.name,
    hosts: [host.name, "localhost", host.address, "127.0.0.1", "::1", ...extraHosts],
    peer: true,
  });
  const etcdSpecs = [
    { ...member("server", serverCertSANs), rsa: etcdTlsOf(document).rsa },
    member("peer", peerCertSANs),
    { name: "healthcheck-client", commonName: "kube-etcd-healthcheck-client" },
    { name: "apiserver-client", commonName: "kube-apiserver-etcd-client" },
  ];
  for (const spec of etcdSpecs) renewal.issue(etcd, spec);
  for (const spec of [controllerManager, scheduler]) renewal.issue(pki, spec);
  return renewal.issue(pki, superAdmin);
}

/** kubeadm's names of certificates, and their names in the data directory. */
const keyPairs: Readonly<Record<string, string>> = {
  ca: "ca",
  apiserver: "apiserver",
  "apiserver-kubelet-client": "apiserver-kubelet-client",
  "apiserver-etcd-client": "etcd/apiserver-client",
  "front-proxy-ca": "front-proxy/ca",
  "front-proxy-client": "front-proxy/client",
  "etcd/ca": "etcd/ca",
  "etcd/server": "etcd/server",
  "etcd/peer": "etcd/peer",
  "etcd/healthcheck-client": "etcd/healthcheck-client",
};

/** Whether the cluster writes this file of a node. */
export const isCredentialFile = (path: string): boolean =>
  /^\/etc\/kubernetes\/((super-)?admin|controller-manager|scheduler|kubelet)\.conf$/.test(path) ||
  ["sa", ...Object.keys(keyPairs)].some(
    (name) => path.replace(/\.(crt|key|pub)$/, "") === pkiFile(name),
  );

export const pkiNodeFile = (name: string, text: string): NodeFile => ({
  path: pkiFile(name),
  text,
  mode: name.endsWith(".crt") ? 0o644 : 0o600,
  kind: "credential",
});

/** Leaves out admin.conf while its key, which is slow to generate, does not exist. */
export function credentialFiles(dir: DataDir, host: ControlPlaneHost): NodeFile[] {
  const read = (name: string): string => readText(dir.file("pki", name)) ?? "";
  const kubeconfig = (path: string, { name, commonName }: LeafSpec, at: string): NodeFile[] => {
    const cert = read(`${name}.crt`);
    const text = kubeconfigText({
      clusterName: host.clusterName,
      server: `https://${at}`,
      ca: read("ca.crt"),
      user: commonName,
      credentials: {
        "client-certificate-data": btoa(cert),
        "client-key-data": btoa(read(`${name}.key`)),
      },
    });
    return cert ? [{ path, text, mode: 0o600, kind: "credential" }] : [];
  };
  const local = joinHostPort(host.address, host.port);
  return [
    ...["sa.key", "sa.pub"].map((name) => pkiNodeFile(name, read(name))),
    ...Object.entries(keyPairs).flatMap(([name, source]) =>
      ["crt", "key"].map((type) => pkiNodeFile(`${name}.${type}`, read(`${source}.${type}`))),
    ),
    ...kubeconfig(ADMIN_CONF, adminSpec, host.endpoint),
    ...kubeconfig(`${KUBERNETES_DIR}/super-admin.conf`, superAdmin, host.endpoint),
    ...kubeconfig(kubeconfigOf["kube-controller-manager"], controllerManager, local),
    ...kubeconfig(kubeconfigOf["kube-scheduler"], scheduler, local),
  ];
}
