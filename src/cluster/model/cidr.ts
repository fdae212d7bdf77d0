// Parses and checks the CIDRs that users give to `up`.

import {
  addressBits,
  formatNetwork,
  type Network,
  networkOf,
  overlaps,
  parseAddress,
} from "../../api/rules/ip.ts";
import { SpecError } from "../../components/model/spec-error.ts";

/**
 * Parses "10.244.0.0/16" or "fd00:10:244::/56". Throws a RangeError if it is invalid or has host
 * bits set.
 */
export function parseCidr(text: string): Network {
  const [ip = "", prefix = "", rest] = text.split("/");
  const address = parseAddress(ip);
  if (
    !address ||
    rest !== undefined ||
    !/^\d+$/.test(prefix) ||
    Number(prefix) > addressBits(address.family)
  )
    throw new RangeError('must be a network such as "10.244.0.0/16"');
  const network = networkOf(address, Number(prefix));
  const suggestion = formatNetwork(network);
  if (network.base !== address.value || prefix !== String(network.prefix))
    throw new RangeError(
      `has bits set after its /${network.prefix} prefix; did you mean ${suggestion}?`,
    );
  return network;
}

/** Throws UsageError for a network of the wrong size, and for two that overlap. */
export function checkClusterCidrs(podCidr: string, serviceCidr: string): void {
  const [pods, services] = [parseCidr(podCidr), parseCidr(serviceCidr)];
  if (pods.family !== services.family)
    throw new SpecError(
      `{networking.podCIDR} ${podCidr} and {networking.serviceCIDR} ${serviceCidr} must be of the same IP family`,
    );
  if (pods.family === "IPv6") {
    if (pods.prefix > 64 || pods.prefix < 48)
      throw new SpecError(
        `{networking.podCIDR} ${podCidr}: must be from a /48 to a /64, each node gets a /64 of it`,
      );
    if (services.prefix > 124 || services.prefix < 64)
      throw new SpecError(`{networking.serviceCIDR} ${serviceCidr}: must be from a /64 to a /124`);
  } else if (pods.prefix > 24)
    throw new SpecError(
      `{networking.podCIDR} ${podCidr}: must be a /24 or larger, each node gets a /24 of it`,
    );
  else if (services.prefix > 28 || services.prefix < 8)
    throw new SpecError(`{networking.serviceCIDR} ${serviceCidr}: must be from a /8 to a /28`);
  if (overlaps(pods, services))
    throw new SpecError(
      `{networking.podCIDR} ${podCidr} and {networking.serviceCIDR} ${serviceCidr} overlap`,
    );
}
