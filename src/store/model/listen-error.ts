import type { Address } from "../../rpc/model/types.ts";
import type { RpcListener, RpcServer } from "../../rpc/server.ts";

/** Go's messages for these errors. */
const errnoMessages: Record<string, string> = {
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "cannot assign requested address",
  EACCES: "permission denied",
};

/** Thrown when a client or peer listener cannot bind its address. */
export class ListenError extends Error {
  override name = "ListenError";
  readonly role: "client" | "peer";
  constructor(role: "client" | "peer", address: Address, cause: unknown) {
    const { code = "", message } = cause as { code?: string; message: string };
    const where =
      "unix" in address
        ? `unix ${address.unix}`
        : `tcp ${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`;
    super(`listen ${where}: bind: ${errnoMessages[code] ?? message}`, { cause });
    this.role = role;
  }
}

/** Listens at all of the addresses, or at none. Throws ListenError. */
export async function listenAt(
  server: RpcServer,
  role: "client" | "peer",
  addresses: readonly Address[],
): Promise<RpcListener[]> {
  const listeners: RpcListener[] = [];
  for (const address of addresses) {
    try {
      listeners.push(await server.listen(address));
    } catch (error) {
      await Promise.all(listeners.map((l) => l.close()));
      throw new ListenError(role, address, error);
    }
  }
  return listeners;
}
