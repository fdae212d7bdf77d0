// The Kubernetes versions that the control plane machines of a cluster run now.

import { logger } from "../../../platform/log.ts";
import { canConnect } from "../../../platform/runtime/can-connect.ts";
import { urlPort } from "../../../platform/url-port.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import type { PeerVersions } from "../../model/upgrade.ts";
import { adminApi } from "./admin.ts";
import { SERVERS_FILE, storedServers } from "./server-list.ts";

/** Milliseconds. A machine that is down must not delay the start of the others for long. */
const TIMEOUT = 2000;
/**
 * The timeout in milliseconds of a second request, for a server that accepts connections and may
 * only be busy.
 */
const SLOW_TIMEOUT = 15_000;

export interface PeerVersionReport {
  versions: PeerVersions;
  /**
   * The servers that accept connections and did not report a version. Those that are down are in
   * neither list.
   */
  unresponsive: string[];
}

interface PeerAccess {
  version(server: string, timeout: number): Promise<string>;
  isListening(server: string): Promise<boolean>;
}

export async function queryPeerVersions(
  servers: readonly string[],
  access: PeerAccess,
): Promise<PeerVersionReport> {
  const versions: Record<string, string> = {};
  const fetchVersion = async (server: string, timeout: number): Promise<boolean> => {
    try {
      versions[server] = await access.version(server, timeout);
    } catch (error) {
      logger("kubun").info(
        "Failed to get the version of an API server",
        { server, err: (error as Error).message },
        1,
      );
    }
    return server in versions;
  };
  const unresponsive = servers.map(async (server) => {
    const [answered, isListening] = await Promise.all([
      fetchVersion(server, TIMEOUT),
      access.isListening(server),
    ]);
    return answered || !isListening || (await fetchVersion(server, SLOW_TIMEOUT)) ? [] : [server];
  });
  return { unresponsive: (await Promise.all(unresponsive)).flat(), versions };
}

export async function peerVersions(dir: DataDir, cluster: ClusterFile): Promise<PeerVersionReport> {
  return queryPeerVersions(storedServers(dir.file(SERVERS_FILE)), {
    async version(server, timeout) {
      using api = adminApi(dir, cluster, [server], timeout);
      return ((await api.raw("/version")) as { gitVersion: string }).gitVersion;
    },
    isListening(server) {
      const { hostname } = new URL(server);
      return canConnect({ host: hostname, port: urlPort(server) }, TIMEOUT);
    },
  });
}
