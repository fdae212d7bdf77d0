import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { Registration } from "../../rpc/gen/kubelet/deviceplugin_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { RpcListener } from "../../rpc/server.ts";
import type { PluginInfo } from "./registry.ts";

/** Serves kubelet.sock, at which device plugins announce their own sockets in the directory. */
export async function serveRegistration(
  dir: string,
  register: (info: PluginInfo) => Promise<void>,
): Promise<RpcListener> {
  await mkdir(dir, { recursive: true, mode: 0o750 });
  // Plugins register again when the kubelet's socket is recreated.
  for (const entry of await readdir(dir, { withFileTypes: true }))
    if (entry.isSocket()) await rm(join(dir, entry.name), { force: true });
  const { createRpcServer, service } = await import("../../rpc/server.ts");
  const registration = service(Registration, {
    register: async ({ version, endpoint, resourceName }) => {
      await register({
        name: resourceName,
        endpoint: join(dir, endpoint),
        versions: [version],
      }).catch((error: unknown) => {
        throw new RpcError(Code.Unknown, (error as Error).message, { cause: error });
      });
      return {};
    },
  });
  return createRpcServer({ services: [registration] }).listen({
    unix: join(dir, "kubelet.sock"),
  });
}
