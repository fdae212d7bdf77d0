// Where programs of this machine reach a running cluster's Ingresses and registry.
import { join } from "node:path";
import { gatewayOptions } from "../../gateway/settings.ts";
import { readText } from "../../platform/files.ts";
import { readIngressPorts } from "./ingress-ports.ts";
import { type ClusterSpec, isAddonEnabled } from "./spec.ts";

export interface IngressEndpoint {
  /** Such as "http://127.0.0.1:8880", always with the port. Absent if HTTP is turned off. */
  url?: string | undefined;
  httpPort?: number | undefined;
  httpsPort?: number | undefined;
}

export interface Endpoints {
  ingress?: IngressEndpoint | undefined;
  /** Such as "localhost:5000". */
  registry?: string | undefined;
}

function hostOf([address = "0.0.0.0"]: readonly string[]): string {
  if (address === "0.0.0.0" || address === "::") return "127.0.0.1";
  return address.includes(":") ? `[${address}]` : address;
}

function ingressOf(dataDir: string, spec: ClusterSpec): IngressEndpoint | undefined {
  // The ports of an isolated node are not the machine's, where another cluster may have them.
  if (spec.isolateNodes || !isAddonEnabled(spec, "gateway")) return undefined;
  const { http, https } = readIngressPorts(dataDir);
  if (!http && !https) return undefined;
  const host = hostOf(spec.ingressAddress ?? gatewayOptions.ingressAddress.fallback);
  return {
    url: http ? `http://${host}:${http}` : undefined,
    httpPort: http || undefined,
    httpsPort: https || undefined,
  };
}

export function endpointsOf(dataDir: string, spec: ClusterSpec): Endpoints {
  if (spec.runtime === "none") return {};
  const hasRegistry = spec.registry && isAddonEnabled(spec, "registry");
  const port = hasRegistry && readText(join(dataDir, "registry/port"));
  return { ingress: ingressOf(dataDir, spec), registry: port ? `localhost:${port}` : undefined };
}
