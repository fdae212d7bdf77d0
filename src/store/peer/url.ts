import type { Address } from "../../rpc/model/types.ts";

/** Converts a client or peer URL to an address. Throws TypeError if it is invalid. */
export function addressOf(url: string): Address {
  const unix = /^unixs?:\/\/(.+)$/.exec(url);
  if (unix) return { unix: unix[1]! };
  const { hostname, port, protocol } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: port ? Number(port) : protocol === "https:" ? 443 : 80 };
}
