// Lets pods reach other networks where kube-proxy has no nftables table that masquerades for them.
import { IptablesMasquerade } from "./iptables.ts";
import type { Masquerade, MasqueradeOptions } from "./model.ts";
import { NftablesMasquerade } from "./nftables.ts";
import { SlirpMasquerade } from "./slirp.ts";

/** The best comes first. */
const kinds = [NftablesMasquerade, IptablesMasquerade, SlirpMasquerade];

export const NO_MASQUERADE =
  "pods cannot reach addresses outside the cluster and its machine: install iptables if the kernel has legacy NAT, or slirp4netns (IPv4 only) if it has /dev/net/tun";

/** Returns the first way that this machine supports, if there is one. */
export async function chooseMasquerade(
  options: MasqueradeOptions,
): Promise<Masquerade | undefined> {
  for (const kind of kinds) {
    const masquerade = new kind(options);
    if (await masquerade.isAvailable()) return masquerade;
  }
  return undefined;
}

/** Removes what any of them has left. */
export async function removeMasquerade(options: MasqueradeOptions): Promise<void> {
  for (const kind of kinds) await new kind(options).remove();
}
