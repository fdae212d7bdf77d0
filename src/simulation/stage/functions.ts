// KWOK's additional template functions.
import type { KubeObject } from "../../api/object.ts";
import type { FuncMap } from "../../api/template/functions.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { healthyNodeConditions } from "./conditions.ts";
import type { StageContext } from "./rule.ts";
import { yaml } from "./yaml.ts";

/** The KWOK version that templates see. */
const VERSION = "v0.7.0";

export const quoted = (value: unknown): string => {
  const json = stringifyJson(value ?? null);
  return typeof value === "string" ? json : JSON.stringify(json);
};

const started = new Date().toISOString();

export function templateFunctions(context: StageContext, { metadata }: KubeObject): FuncMap {
  const toList = (address: string | undefined) => (address ? [address] : []);
  const podIp = (node: string, hostNetwork: boolean, uid: string) =>
    context.podIp({ node, hostNetwork: !!hostNetwork, uid });
  const ownNode = () => context.nodeIp(metadata.name ?? "") ?? "";
  return {
    Quote: quoted,
    Now: () => context.now,
    StartTime: () => started,
    YAML(value: unknown, indent = 0) {
      const text = yaml().encodeYaml(value);
      return indent > 0 ? `\n${text}`.replaceAll("\n", `\n${" ".repeat(2 * indent)}`) : text;
    },
    Version: () => VERSION,
    NodeConditions: () => healthyNodeConditions,
    NodeIP: ownNode,
    NodeIPs: () => toList(ownNode()),
    NodeName: () => metadata.name ?? "",
    NodePort: () => 0,
    NodeIPWith: (node: string) => context.nodeIp(node) ?? "",
    NodeIPsWith: (node: string) => toList(context.nodeIp(node)),
    PodIP: () => context.podIp({ node: "", hostNetwork: false, uid: metadata.uid ?? "" }) ?? "",
    PodIPWith: (node: string, hostNetwork: boolean, uid: string) =>
      podIp(node, hostNetwork, uid) ?? "",
    PodIPsWith: (node: string, hostNetwork: boolean, uid: string) =>
      toList(podIp(node, hostNetwork, uid)),
  };
}
