// The kubelet's hooks for pulling the cluster's images.
import { parseReference } from "../../api/rules/image-reference.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";
import {
  LocalhostRegistries,
  type RegistryRoute,
  routeThroughForwarder,
  routeToClusterRegistry,
  routeToMachine,
} from "./localhost-registries.ts";

const LOCALHOST = /^(?:localhost|127\.0\.0\.1):(\d+)$/;

function routeOf(credentials: NodeCredentials, { forwarderSocket, machineNetns }: Host, firstNode: string): RegistryRoute {
  if (forwarderSocket) return routeThroughForwarder(forwarderSocket);
  return machineNetns ? routeToMachine(machineNetns) : routeToClusterRegistry(credentials, firstNode);
}

export function imageHooks(
  credentials: NodeCredentials,
  host: Host,
  firstNode: string,
  runtimeSocket: string,
): Pick<KubeletOptions, "aroundPull" | "handleImageRequest"> {
  let registries: LocalhostRegistries | undefined;
  return {
    async aroundPull(image, pull) {
      const [, port] = LOCALHOST.exec(parseReference(image).domain) ?? [];
      if (port === undefined || (credentials.nodeName === firstNode && !host.forwarderSocket)) return pull();
      registries ??= new LocalhostRegistries(routeOf(credentials, host, firstNode));
      return registries.withForwardedPort(Number(port), pull);
    },
    handleImageRequest: async (method, args) =>
      (await import("../images/endpoint.ts")).handleImageCall(runtimeSocket, host.dir, method, args),
  };
}
