// Converts TLS options to those of node:tls.
import type { ConnectionOptions, SecureVersion, TlsOptions } from "node:tls";
import type { ClientTlsOptions, ServerTlsOptions } from "../../model/sockets.ts";
import { net, tls } from "./modules.ts";

const versions: Readonly<Record<number, SecureVersion>> = { 771: "TLSv1.2", 772: "TLSv1.3" };

export function serverTlsOptions(options: ServerTlsOptions): TlsOptions {
  const { protocols, minVersion = 0, maxVersion = 0, ...rest } = options;
  return {
    ...rest,
    ...(protocols && { ALPNProtocols: [...protocols] }),
    minVersion: versions[minVersion],
    maxVersion: versions[maxVersion],
  };
}

/** The options for the name that a server's certificate must have. SNI carries no IP address. */
function serverNameOptions(name: string | undefined): ConnectionOptions {
  if (!name) return {};
  if (!net().isIP(name)) return { servername: name };
  return { checkServerIdentity: (_, certificate) => tls().checkServerIdentity(name, certificate) };
}

export function clientTlsOptions(options: ClientTlsOptions): ConnectionOptions {
  const { protocols, serverName, ...rest } = options;
  return {
    ...rest,
    ...(protocols && { ALPNProtocols: [...protocols] }),
    ...serverNameOptions(serverName),
  };
}
