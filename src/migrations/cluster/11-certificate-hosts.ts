// 0.2.0 and earlier put the machine's name into the API server's certificate even if it was no valid
// DNS name. Clients refuse such a certificate, and a start issues a missing one again.
import { X509Certificate } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { tryReadDir } from "../../cluster/model/state-dir.ts";
import { readText } from "../../platform/files.ts";
import type { ClusterMigration } from "./step.ts";

export const certificateHosts: ClusterMigration = {
  format: 11,
  async files(_, dir) {
    const { isCertificateHost } = await import("../../platform/crypto/certificate.ts");
    const { isValidKeyPair } = await import("../../platform/crypto/key-pair.ts");
    for (const pki of ["pki", "pki/etcd"].map((name) => join(dir.path, name)))
      for (const name of tryReadDir(pki).filter((each) => each.endsWith(".crt"))) {
        const cert = readText(join(pki, name));
        const key = readText(join(pki, name.replace(/crt$/, "key")));
        if (!cert || !key || !isValidKeyPair({ cert, key })) continue;
        const { ca, subjectAltName } = new X509Certificate(cert);
        // A CA may be the user's own.
        if (ca || !subjectAltName) continue;
        const hosts = subjectAltName.split(", ").map((n) => n.replace(/^(DNS|IP Address):/, ""));
        if (!hosts.every(isCertificateHost)) rmSync(join(pki, name));
      }
  },
};
