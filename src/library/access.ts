// Exposes an in-process cluster to other programs.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { issueCertificate } from "../platform/crypto/certificate.ts";
import type { ControlPlane } from "./control-plane.ts";

const DAY = 86_400_000;

export interface ExternalAccess {
  /** The kubeconfig's path. */
  readonly path: string;
  /** Deletes the kubeconfig. */
  close(): void;
}

/** Opens a port on 127.0.0.1, and writes an admin kubeconfig for it. */
export async function openExternalAccess(plane: ControlPlane): Promise<ExternalAccess> {
  const times = { notBefore: new Date(Date.now() - DAY), notAfter: new Date(Date.now() + DAY) };
  const { ca } = plane;
  const [serving, admin] = await Promise.all([
    issueCertificate(
      {
        commonName: "kube-apiserver",
        usages: ["serverAuth"],
        hosts: ["localhost", "127.0.0.1"],
        ...times,
      },
      ca,
    ),
    issueCertificate(
      {
        commonName: "kubernetes-admin",
        organizations: ["system:masters"],
        usages: ["clientAuth"],
        ...times,
      },
      ca,
    ),
  ]);
  const { address: server } = await plane.serve(serving);
  const base64 = (text: string) => Buffer.from(text).toString("base64");
  const name = "kubun";
  const config = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name, cluster: { server, "certificate-authority-data": base64(ca.cert) } }],
    users: [
      {
        name,
        user: {
          "client-certificate-data": base64(admin.cert),
          "client-key-data": base64(admin.key),
        },
      },
    ],
    contexts: [{ name, context: { cluster: name, user: name } }],
    "current-context": name,
  };
  const dir = mkdtempSync(join(tmpdir(), "kubun-cluster-"));
  const path = join(dir, "kubeconfig");
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return { path, close: () => rmSync(dir, { recursive: true, force: true }) };
}
