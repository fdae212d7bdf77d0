// Who owns each port of the machine.
import { contains, type Family, parseAddress, parseNetwork } from "../../api/rules/ip.ts";

export interface Port {
  protocol: string;
  port: number;
}

export interface Endpoint extends Port {
  ip: string;
}

export interface PortClaim extends Port {
  /** If omitted, the claim covers all of the machine's addresses. */
  address?: string;
}

/** A socket of one of the cluster's components. */
export interface Listener extends PortClaim {
  /** Such as "the API server". */
  owner: string;
  /**
   * Who may connect from outside the cluster. By default, the machine's firewall decides.
   * - "closed": nobody, because it has no authentication.
   * - "published": the firewall decides too, but the user has asked for other machines to connect.
   * - "relayed": anyone, because it stands in for the DNAT rule of a node port or host port.
   */
  access?: "closed" | "published" | "relayed";
  /** Set if a pod or Service may take the port. */
  yields?: true;
  /** Set for another node's socket, which an external IP would take from this node. Its address may be a CIDR. */
  isRemote?: true;
}

/** A socket that listens on the machine. */
export interface Socket extends PortClaim {
  families: readonly Family[];
  /** Whether a process of the cluster has it. */
  isOwn: boolean;
}

export const API_SERVER = "the API server";
export const INGRESS_CONTROLLER = "the Ingress controller";

/** "30080/tcp" or "192.0.2.1 port 80/tcp". */
export const describeClaim = ({ protocol, port, address }: PortClaim): string =>
  `${address ? `${address} port ` : ""}${port}/${protocol}`;

/** Whether a new claim conflicts with one that holds the same port. */
export function overlap(
  { address: held }: PortClaim,
  { address }: PortClaim,
  isLocal: (ip: string) => boolean,
): boolean {
  if (!held?.includes("/"))
    return held === address || (!(held && address) && isLocal(held ?? address!));
  const ip = parseAddress(address ?? "");
  return ip !== undefined && contains(parseNetwork(held), ip);
}

/** A listener's claim to an address, which may be a wildcard. */
export const onAddress = (address: string): Pick<PortClaim, "address"> =>
  address === "0.0.0.0" || address === "::" ? {} : { address };

/** A socket that serves what the user has asked for. It gives way to a pod or Service. */
export const servingListener = (
  owner: string,
  access: "published" | "relayed",
  { ip, protocol, port }: Endpoint,
): Listener => ({ owner, protocol, port, ...onAddress(ip), access, yields: true });

export const isLoopback = (ip: string): boolean => ip.startsWith("127.") || ip === "::1";

/** Sorts a list and removes duplicates, so that equal inputs give equal rules. */
export function normalized<T extends Port & { ip?: string }>(items: readonly T[]): T[] {
  const byKey = new Map(items.map((item) => [`${item.ip} ${item.protocol} ${item.port}`, item]));
  return [...byKey.keys()].sort().map((key) => byKey.get(key)!);
}
