// The addresses that this machine has now, and whether --nodeport-addresses selects one.
import { networkInterfaces } from "node:os";
import { matchesNoAddress } from "./node-port-addresses.ts";

export const ownAddresses = (): string[] =>
  Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    // A link-local address needs its interface as well.
    .filter(({ scopeid }) => !scopeid)
    .map(({ address }) => address);

/** @param nodeIPs Count as the machine's, because a bridge without pods is not listed. */
export const nodePortProblem = (
  listed: readonly string[],
  nodeIPs: readonly string[] = [],
): string | undefined =>
  listed.length > 0 && matchesNoAddress(listed, [...ownAddresses(), ...nodeIPs], nodeIPs)
    ? `--nodeport-addresses=${listed.join()} matches no address of the node`
    : undefined;
