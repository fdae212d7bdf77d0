// The kubelet's hooks for pulling the cluster's images.
import { parseReference } from "../../api/rules/image-reference.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";
import { LocalhostRegistries, type Route, throughForwarder, toClusterRegistry, toMachine } from "./localhost-registries.ts";

const LOCALHOST = /^(?:localhost|127\.0\.0\.1):(\d+)$/;

function routeOf(credentials: NodeCredentials, { forwarderSocket, machineNetns }: Host, firstNode: string): Route {
  if (forwarderSocket) return throughForwarder(forwarderSocket);
  return machineNetns ? toMachine(machineNetns) : toClusterRegistry(credentials, firstNode);
}

export function imageHooks(
  credentials: NodeCredentials,
  host: Host,
  firstNode: string,
  runtimeSocket: string,
): Pick<KubeletOptions, "aroundPull" | "imageCalls"> {
  let registries: LocalhostRegistries | undefined;
  return {
    async aroundPull(image, pull) {
      const [, port] = LOCALHOST.exec(parseReference(image).domain) ?? [];
      if (port === undefined || (credentials.nodeName === firstNode && !host.forwarderSocket)) return pull();
      registries ??= new LocalhostRegistries(routeOf(credentials, host, firstNode));
      return registries.during(Number(port), pull);
    },
    imageCalls: async (method, args) => (await import("../images/endpoint.ts")).answerImageCall(runtimeSocket, host.dir, method, args),
  };
}
