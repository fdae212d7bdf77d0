// Records the host ports that a cluster last used for Ingress traffic. Backups and clones do not
// include this file.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isLoopback } from "../../network/model/ports.ts";
import { tryReadJson } from "./state-dir.ts";

export interface IngressPorts {
  http?: number;
  https?: number;
}

export const ingressPortsFile = (dataDir: string): string =>
  join(dataDir, "node/ingress-ports.json");

export const readIngressPorts = (dataDir: string): IngressPorts =>
  tryReadJson<IngressPorts>(ingressPortsFile(dataDir)) ?? {};

/** Exists while the controller serves. */
export const ingressServingFile = (dataDir: string): string =>
  join(dataDir, "node/ingress-serving");

/** The ports that the controller keeps from pods, because other machines may be using them. */
export function heldIngressPorts(cluster: {
  path?: string | undefined;
  ingressAddress?: readonly string[] | undefined;
}): number[] {
  const { path, ingressAddress = [] } = cluster;
  if (!path || ingressAddress.every(isLoopback) || !existsSync(ingressServingFile(path))) return [];
  return Object.values(readIngressPorts(path)).filter(Boolean);
}

/** Whether the user serves Ingresses and Gateways to other machines. */
export const publishesGateway = (spec: {
  ingressAddress?: readonly string[] | undefined;
}): boolean => spec.ingressAddress?.some((ip) => ip === "0.0.0.0" || ip === "::") ?? false;
