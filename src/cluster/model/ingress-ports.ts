// The ports of the machine that a cluster's Ingresses last had. Backups and clones do not carry the file.
import { join } from "node:path";
import { readableJson } from "./state-dir.ts";

export interface IngressPorts {
  http?: number;
  https?: number;
}

export const ingressPortsFile = (dataDir: string): string => join(dataDir, "node/ingress-ports.json");

export const readIngressPorts = (dataDir: string): IngressPorts => readableJson<IngressPorts>(ingressPortsFile(dataDir)) ?? {};
