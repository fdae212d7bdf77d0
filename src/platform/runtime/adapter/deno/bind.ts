// Makes a server of node:net listen at once. By itself it binds, and reports failures, in a later
// turn of the event loop, when this thread may be in another network namespace.
import type { Server } from "node:net";
import type { SocketAddress } from "../../model/sockets.ts";
import { net } from "./modules.ts";
import { type Handle, systemError } from "./native.ts";

interface TcpHandle extends Handle {
  /** Returns 0, or a negative errno. */
  listen(backlog: number): number;
  close(): void;
}

declare module "node:net" {
  /** Returns a bound socket, or a negative errno. */
  function _createServerHandle(
    address: string,
    port: number,
    family: number,
    fd: undefined,
    flags: number,
  ): TcpHandle | number;
}

const BACKLOG = 512;
const EINVAL = 22;
const UV_TCP_IPV6ONLY = 1;

/** Resolves a name synchronously, for which Deno has no function but `listen`. */
function ipOf(host: string): string {
  if (net().isIP(host)) return host;
  const probe = Deno.listen({ hostname: host || "0.0.0.0", port: 0 });
  const { hostname } = probe.addr;
  probe.close();
  return hostname;
}

function listenOnPath(server: Server, path: string): void {
  server.listen({ path, backlog: BACKLOG });
  if (server.listening) return;
  server.once("error", () => undefined);
  // Deno's own function throws the reason.
  Deno.listen({ transport: "unix", path }).close();
  server.listen({ path, backlog: BACKLOG });
}

/** Returns the port, and the handle of a TCP socket. Throws an Error with a code. */
export function listenNow(
  server: Server,
  address: SocketAddress,
  ipv6Only = false,
): { port: number; handle?: Handle } {
  if ("unix" in address) {
    listenOnPath(server, address.unix);
    return { port: 0 };
  }
  const ip = ipOf(address.host);
  const flags = ipv6Only ? UV_TCP_IPV6ONLY : 0;
  const handle = net()._createServerHandle(ip, address.port, net().isIP(ip), undefined, flags);
  const failure = (status: number): Error => {
    // node:net has EINVAL for an address of no interface. Deno's own function throws the reason.
    if (status === -EINVAL) Deno.listen({ hostname: ip, port: address.port }).close();
    return systemError("listen", -status);
  };
  if (typeof handle === "number") throw failure(handle);
  const status = handle.listen(BACKLOG);
  if (status < 0) {
    handle.close();
    throw failure(status);
  }
  server.listen(handle, BACKLOG);
  return { port: (server.address() as { port: number }).port, handle };
}
