// Reads a Service's endpoints back from the sets that were rendered for it.
import { protocolOf } from "../../../api/rules/calico-values.ts";
import { type Member, SERVICE, servicePort } from "../model/types.ts";
import { addressSet, portSet } from "./names.ts";

function elementsOf(listing: string, set: string): string[] {
  return [...listing.matchAll(/\bset (\S+) \{[^{}]*elements = \{([^}]*)\}/g)]
    .filter(([, name]) => name === set)
    .flatMap(([, , elements]) => elements!.split(","))
    .map((element) => element.trim());
}

/**
 * @param listing the output of `nft list table`
 * @param service "namespace/name"
 */
export function listedEndpoints(listing: string, service: string): Member[] {
  const labels = [{ [SERVICE]: service }];
  const name = servicePort(service);
  const addresses = elementsOf(listing, addressSet({ op: "in", key: SERVICE, values: [service] }));
  const withPorts = elementsOf(listing, portSet(name)).map((element): Member => {
    const [address, protocol, port] = element.split(" . ") as [string, string, string];
    return {
      labels,
      addresses: [address],
      ports: [{ name, protocol: protocolOf(protocol), port: Number(port) }],
    };
  });
  return [{ labels, addresses }, ...withPorts];
}
