import type {
  ClientTlsOptions,
  ServerTlsOptions,
  Socket,
} from "../../platform/runtime/model/sockets.ts";
import { presentedChain } from "../../platform/tls/handshake.ts";
import { verifyClient } from "../../platform/tls/verify.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { Peer } from "../model/peer.ts";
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
          // The verdict is that of `authenticateClient`.
          rejectUnauthorized: false,
        }
      : {}),
    protocols: options.http1Only ? ["http/1.1"] : ["h2", "http/1.1"],
  };
}

export type ClientIdentity = Partial<
  Pick<Peer, "certificate" | "certificateError" | "unverified" | "intermediates">
>;

/** Verifies a client after its handshake. Returns an error if its connection must be closed. */
export function authenticateClient(
  socket: Socket<unknown>,
  { clientCa, requireClientCert, admitUnverified }: TlsServerOptions,
): ClientIdentity | Error {
  if (!clientCa) return {};
  try {
    const chain = presentedChain(socket);
    const [certificate, ...intermediates] = chain;
    if (!certificate)
      return requireClientCert ? new Error("tls: client didn't provide a certificate") : {};
    try {
      verifyClient(chain, clientCa);
      return { certificate, intermediates };
    } catch (error) {
      // A presented certificate must be valid even if certificates are optional.
      if (!admitUnverified) throw error;
      return { unverified: certificate, intermediates, certificateError: (error as Error).message };
    }
  } catch (error) {
    return error as Error;
  }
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
