// The addresses that a node gives to the connections that it passes on.
import type * as core from "../../api/gen/core/v1.ts";
import { formatAddress, parseNetwork } from "../../api/rules/ip.ts";

export function sourceAddressesOf({ metadata, spec, status }: core.Node): string[] {
  const own = (status?.addresses ?? []).map(({ address }) => address);
  const calico = Object.entries(metadata.annotations ?? {}).filter(([key]) =>
    /^projectcalico\.org\/IPv\w+Addr/.test(key),
  );
  if (calico.length > 0) return [...own, ...calico.map(([, value]) => value.split("/")[0]!)];
  // In other pod networks, the tunnel and the bridge have the pod CIDR's first two addresses.
  const links = (spec?.podCIDRs ?? [])
    .map(parseNetwork)
    .flatMap(({ family, base }) =>
      [base, base + 1n].map((value) => formatAddress({ family, value })),
    );
  return [...own, ...links];
}
