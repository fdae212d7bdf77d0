import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";

/** A self-signed CA certificate for localhost and 127.0.0.1, valid for an hour. */
export const selfSigned = (name: string): KeyPair =>
  issueCertificate({
    commonName: name,
    notBefore: new Date(Date.now() - 60_000),
    notAfter: new Date(Date.now() + 3_600_000),
    isCa: true,
    hosts: ["localhost", "127.0.0.1"],
  });
