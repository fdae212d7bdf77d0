// Where the components that are started without flags keep their cluster: see cluster/local/.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { isSamePath } from "../../platform/real-path.ts";

/** The data directory, in the working directory. */
export const LOCAL_DIR = ".kubun-local";

/**
 * Whether the working directory has such a cluster. The store alone does not make one, because it
 * also runs without flags below an API server that has them.
 */
export const hasLocalCluster = (): boolean => existsSync(join(LOCAL_DIR, "pki/ca.crt"));

export const API_PORT = 6443;
export const API_URL = `https://127.0.0.1:${API_PORT}`;

/** Whether $KUBECONFIG is the one that this cluster's API server prints. */
export const isLocalKubeconfig = (): boolean =>
  isSamePath(process.env.KUBECONFIG ?? "", join(LOCAL_DIR, "admin.kubeconfig"));

/** Where a store without flags has its data, beside the cluster's directory. */
export const storeDirOf = (dir: { path: string }): string => join(dir.path, "../default.etcd");
