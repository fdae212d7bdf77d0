import type { Family } from "../../api/rules/ip.ts";

export interface MasqueradeOptions {
  family: Family;
  /** Eight hex digits for the names of links and chains. */
  id: string;
  /** The name of an nftables table. */
  tableName: string;
  /** Precedes each command, such as `ip netns exec NAME`. */
  prefix: readonly string[];
}

/** All CIDRs are of the masquerade's family. */
export interface Egress {
  /** The CIDRs whose traffic gets the host's address. */
  sources: readonly string[];
  /** The destinations that see the original address. */
  except: readonly string[];
  /** The interface whose traffic keeps it too. */
  exceptLink: string;
}

/** One way to let pods reach other networks. */
export interface Masquerade {
  /** What it uses, for the user. */
  readonly name: string;
  /** Whether this machine supports it. Changes nothing. */
  isAvailable(): Promise<boolean>;
  /** Sets it up, or repairs it. */
  ensure(egress: Egress): Promise<void>;
  /** Ends what cannot outlive this process. */
  stop?(): Promise<void>;
  /** Removes it from the host, also after a crash. */
  remove(): Promise<void>;
}

export const multicast: Record<Family, string> = { IPv4: "224.0.0.0/4", IPv6: "ff00::/8" };
