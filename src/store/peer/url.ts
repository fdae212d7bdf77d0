import { urlPort } from "../../platform/url-port.ts";
import type { Address } from "../../rpc/model/types.ts";

/** Converts a client or peer URL to an address. Throws TypeError if it is invalid. */
export function addressOf(url: string): Address {
  const unix = /^unixs?:\/\/(.+)$/.exec(url);
  if (unix) return { unix: unix[1]! };
  const { hostname } = new URL(url);
  return { host: hostname.replace(/^\[|\]$/g, ""), port: urlPort(url) };
}
