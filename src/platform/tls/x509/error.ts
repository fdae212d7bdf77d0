/** The codes that Bun and Node.js give the same failures, which programs may test for. */
export type CertificateErrorCode =
  | "CERT_HAS_EXPIRED"
  | "CERT_NOT_YET_VALID"
  | "CERT_REJECTED"
  | "DEPTH_ZERO_SELF_SIGNED_CERT"
  | "EPROTO"
  | "ERR_TLS_CERT_ALTNAME_INVALID"
  | "INVALID_PURPOSE"
  | "UNABLE_TO_VERIFY_LEAF_SIGNATURE";

/** Why a certificate was refused, in the words of Go's crypto/x509 and crypto/tls. */
export class CertificateError extends Error {
  readonly code: CertificateErrorCode;

  constructor(message: string, code: CertificateErrorCode = "CERT_REJECTED") {
    super(message);
    this.code = code;
  }
}
