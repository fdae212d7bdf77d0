// Translates `networking`.
import { isIPv6 } from "node:net";
import { choice } from "../../api/options/option.ts";
import { defaultCidrs, defaultCidrsV6 } from "../../cluster/model/network-settings.ts";
import type { SpecDraft } from "./draft.ts";
import { FieldError, withFieldPath } from "./field-error.ts";
import type { KindNetworking } from "./types.ts";

const defaultNetworksV4 = { ...defaultCidrs, serviceCidr: "10.96.0.0/16" };

const ipFamily = choice(["ipv4", "ipv6", "dual"], "ipv4", "");
const proxyMode = choice(["iptables", "nftables", "ipvs", "userspace", "none"], "iptables", "");

export function setSubnet(
  draft: SpecDraft,
  key: "podCidr" | "serviceCidr",
  subnet: string,
  fieldPath: string,
): void {
  if (/:.*,/.test(subnet))
    throw new FieldError(
      fieldPath,
      "IPv4 is the primary family of a dual-stack cluster: put its CIDR first",
    );
  draft.set(key, subnet, fieldPath);
}

export function setProxyMode(draft: SpecDraft, text: string, fieldPath: string): void {
  const mode = withFieldPath(fieldPath, () => proxyMode.parse(text));
  if (mode === "none") draft.add("disable", "kube-proxy", fieldPath);
  else if (mode === "userspace") draft.add("proxyArgs", "proxy-mode=userspace", fieldPath);
  else if (mode !== "nftables") draft.warn(fieldPath, `kube-proxy uses nftables, not ${mode}`);
}

function translateSubnets(networking: KindNetworking, draft: SpecDraft): void {
  const family = withFieldPath("networking.ipFamily", () =>
    ipFamily.parse(networking.ipFamily || ipFamily.fallback),
  );
  for (const [key, field] of [
    ["podCidr", "podSubnet"],
    ["serviceCidr", "serviceSubnet"],
  ] as const) {
    const [ipv4, ipv6] = [defaultNetworksV4[key], defaultCidrsV6[key]];
    const subnet = networking[field] || { ipv4, ipv6, dual: `${ipv4},${ipv6}` }[family];
    if (
      family !== "dual" &&
      (subnet.includes(",") || isIPv6(subnet.split("/")[0]!) !== (family === "ipv6"))
    )
      throw new FieldError(`networking.${field}`, `must be one CIDR of the ipFamily ${family}`);
    setSubnet(draft, key, subnet, `networking.${field}`);
  }
}

export function translateNetworking(networking: KindNetworking, draft: SpecDraft): void {
  const { apiServerAddress, apiServerPort, disableDefaultCNI, kubeProxyMode, dnsSearch } =
    networking;
  translateSubnets(networking, draft);
  if (apiServerPort && apiServerPort !== -1)
    draft.set("port", apiServerPort, "networking.apiServerPort");
  if (apiServerAddress && apiServerAddress !== "127.0.0.1") {
    draft.set("bindAddress", apiServerAddress, "networking.apiServerAddress");
    draft.add("tlsSans", apiServerAddress, "networking.apiServerAddress");
  }
  if (disableDefaultCNI) draft.set("network", "none", "networking.disableDefaultCNI");
  if (kubeProxyMode) setProxyMode(draft, kubeProxyMode, "networking.kubeProxyMode");
  if (dnsSearch) draft.set("dnsSearch", dnsSearch, "networking.dnsSearch");
}
