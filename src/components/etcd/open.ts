import { joinHostPort } from "../../api/rules/ip.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import type { TlsServerOptions } from "../../rpc/model/types.ts";
import type { Store, StoreNetwork, StoreOptions } from "../../store/mod.ts";

/** Returns a member that has not started. */
export const openEtcd = async (options: StoreOptions): Promise<Store> =>
  new (await import("../../store/mod.ts")).Store(options);

export type TlsLimits = Pick<TlsServerOptions, "ciphers" | "minVersion" | "maxVersion">;

/** What restricts the TLS of a cluster's members. */
export interface MemberTls {
  limits?: TlsLimits;
  /** Whether the cipher suites need an RSA key. Undefined if any key will do. */
  rsa?: boolean | undefined;
}

/** The ports of a cluster's member that has peers. Both demand a certificate of `ca`. */
export function memberNetwork(
  { name, address }: { name: string; address: string },
  ports: { client: number; peer: number },
  { ca, ...certificate }: KeyPair & { ca: string },
  limits?: TlsLimits,
): StoreNetwork {
  const tls = { ...certificate, ...limits, clientCa: ca, requireClientCert: true };
  return {
    name,
    listen: [...new Set([address, "127.0.0.1"])].map((host) => ({ host, port: ports.client })),
    tls,
    advertiseClientUrls: [`https://${joinHostPort(address, ports.client)}`],
    peerUrls: [`https://${joinHostPort(address, ports.peer)}`],
    peer: { listen: [{ host: address, port: ports.peer }], tls, clientTls: { ...certificate, ca } },
  };
}
