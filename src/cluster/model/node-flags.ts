// Settings of the nodes of one machine, which `up` and `join` share.

import { isIP } from "node:net";
import type * as core from "../../api/gen/core/v1.ts";
import { dns1123Subdomain, labelValue, qualifiedName } from "../../api/names.ts";
import { list, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { isReservedNodeLabel } from "../../api/rules/node-labels.ts";
import { MAX_NODE_NAME } from "../../api/rules/node-name.ts";
import { setting } from "./setting.ts";
import { argumentsOf, checkedList, splitPair } from "./setting-values.ts";

function checkPair(key: string, value: string): void {
  const [problem] = [...qualifiedName(key), ...labelValue(value)];
  if (problem) throw new Error(problem);
}

/** Throws for a KEY=VALUE that is no label, or that NodeRestriction keeps a kubelet from setting. */
export function checkNodeLabel(label: string): string {
  const [key, value] = splitPair(label);
  if (value === undefined) throw new Error("must be KEY=VALUE");
  checkPair(key, value);
  if (isReservedNodeLabel(key)) throw new Error(`a node may not give itself the label ${key}: set it with 'kubectl label node'`);
  return label;
}

function parseTaint(text: string): core.Taint {
  const [, key, value = "", effect] = /^([^=:]+)(?:=([^:]*))?:(NoSchedule|PreferNoSchedule|NoExecute)$/.exec(text) ?? [];
  if (!key) throw new Error("must be KEY=VALUE:EFFECT or KEY:EFFECT, where EFFECT is NoSchedule, PreferNoSchedule or NoExecute");
  checkPair(key, value);
  return { key, ...(value ? { value } : {}), effect: effect as core.TaintEffect };
}

export const nodeFlags = {
  nodeName: setting("nodes.name", "never", {
    ...optionalText("NAME", "name of this machine's node (default: the hostname)"),
    parse(name): string | undefined {
      if (name.length > MAX_NODE_NAME || dns1123Subdomain(name).length > 0)
        throw new Error(`must be a DNS name in lower case of at most ${MAX_NODE_NAME} characters`);
      return name;
    },
  }),
  nodeIp: setting("nodes.ip", "restart", {
    ...optionalText("IP", "address of this machine at which other machines reach its node (default: chosen by its routes)"),
    parse(ip): string | undefined {
      if (ip !== "" && (!isIP(ip) || ip.startsWith("127.") || ip === "::1"))
        throw new Error("must be an IP address of this machine, and not a loopback one");
      return ip ? formatAddress(parseAddress(ip.split("%")[0]!)!) : undefined;
    },
  }),
  nodeLabels: setting("nodes.labels", "restart", {
    ...checkedList(list("KEY=VALUE", [], "label of this machine's nodes; may be repeated"), checkNodeLabel),
    flag: "node-label",
    schema: { type: "object", additionalProperties: { type: "string" } },
    write: (labels) => Object.fromEntries(labels.map(splitPair)),
  }),
  // A kubelet sets taints only when it creates its Node.
  nodeTaints: setting("nodes.taints", "never", {
    ...checkedList(
      list("KEY=VALUE:EFFECT", [], "taint that this machine's nodes register with; may be repeated"),
      (taint) => parseTaint(taint) && taint,
    ),
    flag: "node-taint",
  }),
  kubeletArgs: setting("kubelet.args", "restart", argumentsOf("kubelet", "the kubelet", "max-pods=250")),
  proxyArgs: setting("proxy.args", "restart", argumentsOf("proxy", "kube-proxy", "metrics-bind-address=0.0.0.0:10249")),
};

export type NodeFlags = Partial<Settings<typeof nodeFlags>>;

export function labelsAndTaints({ nodeLabels, nodeTaints }: NodeFlags): { labels?: Record<string, string>; taints?: core.Taint[] } {
  return {
    labels: nodeLabels && Object.fromEntries(nodeLabels.map(splitPair).map(([key, value = ""]) => [key, value])),
    taints: nodeTaints?.map(parseTaint),
  };
}
