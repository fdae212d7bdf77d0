import type { ClientTlsOptions, ServerTlsOptions } from "../../platform/runtime/model/sockets.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { TlsClientOptions, TlsServerOptions } from "../model/types.ts";

export function serverTls(options: TlsServerOptions): ServerTlsOptions {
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
    protocols: options.http1Only ? ["http/1.1"] : ["h2", "http/1.1"],
  };
}

export function clientTls(
  options: TlsClientOptions,
  host: string,
  protocol: "h2" | "http/1.1" = "h2",
): ClientTlsOptions {
  return {
    ...tlsTrustOptions(options.ca, options.insecureSkipVerify),
    ...(options.cert ? { cert: options.cert, key: options.key } : {}),
    serverName: options.serverName ?? host,
    protocols: [protocol],
  };
}
