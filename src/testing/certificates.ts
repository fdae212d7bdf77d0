// An in-memory CA and certificates for TLS tests, valid for an hour.
import { issueCertificate, type KeyPair } from "../platform/crypto/certificate.ts";

export interface TestPki {
  /** The CA certificate, in PEM. */
  ca: string;
  /** A certificate for localhost and 127.0.0.1 that both servers and clients may use. */
  issue(commonName: string, organization?: string): KeyPair;
}

export function testPki(): TestPki {
  const times = {
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
  };
  const ca = issueCertificate({ commonName: "test-ca", isCa: true, ...times });
  return {
    ca: ca.cert,
    issue: (commonName, organization) =>
      issueCertificate(
        {
          commonName,
          organizations: organization ? [organization] : [],
          usages: ["serverAuth", "clientAuth"],
          hosts: ["localhost", "127.0.0.1"],
          ...times,
        },
        ca,
      ),
  };
}

/** Returns a CertificateSigningRequest's spec.request for a subject such as "CN=me, O=people". */
export async function certificateRequest(subject: string): Promise<string> {
  await import("reflect-metadata");
  const { Pkcs10CertificateRequestGenerator } = await import("@peculiar/x509");
  const algorithm = { name: "ECDSA", namedCurve: "P-256" };
  const keys = await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const request = await Pkcs10CertificateRequestGenerator.create({
    name: subject,
    keys,
    signingAlgorithm: { ...algorithm, hash: "SHA-256" },
  });
  return Buffer.from(request.toString("pem")).toString("base64");
}
