// The Kubernetes versions that the control plane machines of a cluster run now.
import { logger } from "../../../platform/log.ts";
import { startFetch } from "../../../platform/runtime/start-fetch.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import type { PeerVersions } from "../../model/upgrade.ts";
import { adminApi } from "./admin.ts";
import { SERVERS_FILE, storedServers } from "./server-list.ts";

/** Milliseconds. A machine that is down must not delay the start of the others for long. */
const TIMEOUT = 2000;

/** Leaves out the machines that do not respond. */
export async function peerVersions(dir: DataDir, cluster: ClusterFile): Promise<PeerVersions> {
  await startFetch();
  const ask = async (server: string): Promise<[string, string][]> => {
    try {
      using api = adminApi(dir, cluster, [server], TIMEOUT);
      return [[server, ((await api.raw("/version")) as { gitVersion: string }).gitVersion]];
    } catch (error) {
      logger("kubun").info("Failed to get the version of an API server", { server, err: (error as Error).message }, 1);
      return [];
    }
  };
  return new Map((await Promise.all(storedServers(dir.file(SERVERS_FILE)).map(ask))).flat());
}
