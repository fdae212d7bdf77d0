// What a node's kubelet does for the cluster's images. The code is loaded when it is first needed.
import { parseReference } from "../../api/rules/image-reference.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";
import type { LocalhostRegistries } from "./localhost-registries.ts";

const LOCALHOST = /^(?:localhost|127\.0\.0\.1):(\d+)$/;

export function imageHooks(
  credentials: NodeCredentials,
  host: Host,
  firstNode: string,
  runtimeSocket: string,
): Pick<KubeletOptions, "aroundPull" | "imageCalls"> {
  let registries: Promise<LocalhostRegistries> | undefined;
  const load = async () => {
    const { LocalhostRegistries, toClusterRegistry, toMachine } = await import("./localhost-registries.ts");
    return new LocalhostRegistries(host.machineNetns ? toMachine(host.machineNetns) : toClusterRegistry(credentials, firstNode));
  };
  return {
    async aroundPull(image, pull) {
      const [, port] = LOCALHOST.exec(parseReference(image).domain) ?? [];
      if (port === undefined || credentials.nodeName === firstNode) return pull();
      registries ??= load();
      return (await registries).during(Number(port), pull);
    },
    imageCalls: async (method, args) => (await import("../images/endpoint.ts")).answerImageCall(runtimeSocket, host.dir, method, args),
  };
}
