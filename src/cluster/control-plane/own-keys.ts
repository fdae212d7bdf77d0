import { AUTHOR_KEY, TOMBSTONE_PREFIX } from "../../apiserver/storage/author.ts";
import { MOVE_RECORD_KEY } from "../model/stored-object.ts";

/**
 * Whether a key, without its prefix, belongs to the object history or identifies the running
 * control planes. Copies omit these keys, because the control plane addresses would direct the
 * copy's clients to the original cluster.
 */
export const isControlPlaneKey = (path: string): boolean =>
  path === AUTHOR_KEY ||
  path === MOVE_RECORD_KEY ||
  path.startsWith(TOMBSTONE_PREFIX) ||
  /^(masterleases\/|peerserverleases\/|configmaps\/kube-system\/kubun-control-planes$|endpointslices\/kube-system\/kube-dns-|leases\/kube-system\/(kube-controller-manager|kube-scheduler|kubun-gateway)$)/.test(
    path,
  );
