import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { TlsClientOptions, TlsServerOptions } from "../model/types.ts";

/**
 * Encodes protocol names in ALPN wire format, with a length byte before each name (RFC 7301,
 * section 3.1).
 */
function alpn(...names: string[]): ArrayBuffer {
  return Uint8Array.from(names.flatMap((name) => [name.length, ...Buffer.from(name, "latin1")]))
    .buffer;
}

export function serverTls(options: TlsServerOptions) {
  return {
    cert: options.cert,
    key: options.key,
    ...(options.ciphers ? { ciphers: options.ciphers } : {}),
    ...(options.curves ? { ecdhCurve: options.curves } : {}),
    ...(options.minVersion ? { minVersion: options.minVersion } : {}),
    ...(options.maxVersion ? { maxVersion: options.maxVersion } : {}),
    ...(options.clientCa
      ? {
          ...tlsTrustOptions(options.clientCa),
          requestCert: true,
          rejectUnauthorized: options.requireClientCert === true,
        }
      : {}),
    ALPNProtocols: options.http1Only ? alpn("http/1.1") : alpn("h2", "http/1.1"),
  };
}

export function clientTls(
  options: TlsClientOptions,
  host: string,
  protocol: "h2" | "http/1.1" = "h2",
) {
  return {
    ...tlsTrustOptions(options.ca, options.insecureSkipVerify),
    ...(options.cert ? { cert: options.cert, key: options.key } : {}),
    serverName: options.serverName ?? host,
    ALPNProtocols: alpn(protocol),
  };
}
