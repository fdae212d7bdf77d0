// The names of sets and chains. nftables allows up to 255 letters, digits and "/\_.-".
import { createHash } from "node:crypto";
import { format, type Selector } from "../../../api/rules/calico-selector.ts";
import type { Direction } from "../model/types.ts";

export const hashOf = (text: string): string =>
  createHash("sha256").update(text).digest("hex").slice(0, 16);

/**
 * The names of a selector's two nftables sets: one for endpoint addresses, and one for the CIDRs of
 * network sets.
 */
export const addressSet = (selector: Selector): string => `s-${hashOf(format(selector))}`;
export const networkSet = (selector: Selector): string => `n-${hashOf(format(selector))}`;
/**
 * The set of (address, protocol, port) tuples for a named port. The name of a Service's port holds
 * whatever text a policy gave for the Service.
 */
export const portSet = (name: string): string =>
  /^[\w./-]{1,200}$/.test(name) ? `p-${name}` : `h-${hashOf(name)}`;

/** The hash makes the name unique, and the suffix makes it readable. */
export const policyChain = (direction: Direction, policy: string): string =>
  `${direction}-${hashOf(policy)}-${policy.replace(/[^\w./-]+/g, "-").slice(0, 120)}`;
