// Records the host ports that a cluster last used for Ingress traffic. Backups and clones do not
// include this file.
import { join } from "node:path";
import { tryReadJson } from "./state-dir.ts";

export interface IngressPorts {
  http?: number;
  https?: number;
}

export const ingressPortsFile = (dataDir: string): string =>
  join(dataDir, "node/ingress-ports.json");

export const readIngressPorts = (dataDir: string): IngressPorts =>
  tryReadJson<IngressPorts>(ingressPortsFile(dataDir)) ?? {};

/** Whether the user serves Ingresses and Gateways to other machines. */
export const publishesGateway = (spec: {
  ingressAddress?: readonly string[] | undefined;
}): boolean => spec.ingressAddress?.some((ip) => ip === "0.0.0.0" || ip === "::") ?? false;
