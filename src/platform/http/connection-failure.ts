// The runtimes' codes for a failed connection, in the words of Go's net/http.

export const NOT_VERIFIED = "tls: failed to verify certificate: x509:";

/**
 * Describes a failed connection. Returns undefined for an unknown error code.
 * @param host with its port
 */
export function connectionFailure(
  code: string,
  { host, hostname }: Pick<URL, "host" | "hostname">,
): string | undefined {
  if (/^UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|^CERT_SIGNATURE_FAILURE/.test(code))
    return `${NOT_VERIFIED} certificate signed by unknown authority`;
  const failures: Readonly<Record<string, string>> = {
    ENOTFOUND: `dial tcp: lookup ${hostname}: no such host`,
    EAI_AGAIN: `dial tcp: lookup ${hostname}: Temporary failure in name resolution`,
    ECONNREFUSED: `dial tcp ${host}: connect: connection refused`,
    EHOSTUNREACH: `dial tcp ${host}: connect: no route to host`,
    ENETUNREACH: `dial tcp ${host}: connect: network is unreachable`,
    ETIMEDOUT: `dial tcp ${host}: i/o timeout`,
    ECONNRESET: `${host} closed the connection`,
    EPROTO: `TLS handshake with ${host} failed`,
    ERR_SSL_WRONG_VERSION_NUMBER: `TLS handshake with ${host} failed`,
    CERT_HAS_EXPIRED: `${NOT_VERIFIED} certificate has expired or is not yet valid`,
    CERT_NOT_YET_VALID: `${NOT_VERIFIED} certificate has expired or is not yet valid`,
    ERR_TLS_CERT_ALTNAME_INVALID: `${NOT_VERIFIED} certificate is not valid for ${hostname}`,
  };
  return failures[code];
}
