// Computes the address changes for a tunnel device.
import {
  addressBits,
  contains,
  formatAddress,
  type Network,
  parseAddress,
} from "../../api/rules/ip.ts";

/** The relevant fields of a row of `ip -json address show dev DEVICE`. */
export interface ListedAddresses {
  addr_info: { family: string; local: string; prefixlen: number; scope: string }[];
}

/**
 * Returns the commands that assign the subnet's first address to the device and delete its other
 * addresses of that IP family. The host uses this address as the source IP of its traffic to remote
 * pods.
 * @param found Undefined if the device is new.
 * @param owned If given, addresses outside these networks are another program's, and stay.
 */
export function addressChanges(
  device: string,
  subnet: Network,
  found: ListedAddresses | undefined,
  owned?: readonly Network[],
): string[] {
  const { family } = subnet;
  const desired = formatAddress({ family, value: subnet.base });
  // Use a host address, so that the kernel adds no subnet route.
  const prefix = addressBits(family);
  const addresses = (found?.addr_info ?? []).filter(
    (a) => a.family === (family === "IPv4" ? "inet" : "inet6") && a.scope !== "link",
  );
  const isDesired = (a: { local: string; prefixlen: number }) =>
    a.local === desired && a.prefixlen === prefix;
  const commands = addresses
    .filter((a) => !isDesired(a))
    .filter((a) => owned?.some((network) => contains(network, parseAddress(a.local)!)) ?? true)
    .map((a) => `address delete ${a.local}/${a.prefixlen} dev ${device}`);
  if (!addresses.some(isDesired))
    commands.push(
      `address add ${desired}/${prefix} dev ${device}${family === "IPv6" ? " nodad" : ""}`,
    );
  return commands;
}
