// The kubelet's hooks for pulling the cluster's images.

import { parseReference } from "../../api/rules/image-reference.ts";
import { dockerConfigFiles } from "../../kubelet/images/docker-config.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { hostsOf, isConfigured } from "../../runtime/images/registry-hosts.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";
import { LocalhostRegistries, routeToClusterRegistry } from "./localhost-registries.ts";
import { kubeletDir } from "./paths.ts";
import type { NodeRuntime } from "./runtime.ts";

const BUILTIN_DOMAIN = "kubun.dev";
const LOCALHOST = /^(?:localhost|127\.0\.0\.1):(\d+)$/;

/** The host and port of a registry's own server, which its hosts.toml may have changed. */
function serverOf(domain: string): string {
  if (LOCALHOST.test(domain) || !isConfigured(domain)) return domain;
  try {
    return new URL(hostsOf(domain).at(-1)!.api).host;
  } catch {
    // The runtime reads the same file, and reports what is wrong with it.
    return domain;
  }
}

function loginFilesOf(host: Host): string[] {
  const usual = dockerConfigFiles(kubeletDir(host), host.homeDir);
  return host.dockerConfig === undefined ? usual : [host.dockerConfig, ...usual];
}

export function imageHooks(
  credentials: NodeCredentials,
  host: Host,
  firstNode: string,
  { kind, endpoint: runtimeSocket, clearLayerCache }: NodeRuntime,
): Pick<
  KubeletOptions,
  "dockerConfigFiles" | "aroundPull" | "handleImageRequest" | "clearLayerCache"
> {
  let registries: LocalhostRegistries | undefined;
  return {
    dockerConfigFiles: loginFilesOf(host),
    clearLayerCache,
    async aroundPull(image, pull) {
      const { domain } = parseReference(image);
      // Only the embedded runtime knows that these images are in no registry.
      if (domain === BUILTIN_DOMAIN && kind !== "embedded")
        return {
          ref: await (
            await import("../../runtime/containerd/builtin-images.ts")
          ).provideBuiltinImage(runtimeSocket, image),
        };
      const [, port] = LOCALHOST.exec(serverOf(domain)) ?? [];
      if (port === undefined || (credentials.nodeName === firstNode && !host.routeToMachine))
        return pull();
      registries ??= new LocalhostRegistries(
        host.routeToMachine ?? routeToClusterRegistry(credentials, firstNode),
      );
      return registries.withForwardedPort(Number(port), pull);
    },
    handleImageRequest: async (method, args) =>
      (await import("../images/endpoint.ts")).handleImageCall(
        runtimeSocket,
        host.dir,
        method,
        args,
      ),
  };
}
