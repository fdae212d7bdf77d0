// In kind, a file reaches a control plane component through two mounts: `extraMounts` and kubeadm's
// `extraVolumes`. The paths in kubun's flags are the machine's, so they are resolved back through
// both mounts to host paths.
import { basename, dirname, join, relative, resolve } from "node:path";
import type { PathUse } from "../../components/model/paths.ts";
import type { KindMount } from "./types.ts";

export interface ExtraVolume {
  hostPath?: string;
  mountPath?: string;
}

export interface ControlPlaneFiles {
  mounts: readonly KindMount[];
  volumes: readonly ExtraVolume[];
  cwd: string;
  /** The cluster's log directory. */
  logDir: string | undefined;
}

/**
 * Maps a path to its source, using the innermost mount that contains the path. Returns undefined if
 * no mount does.
 */
function sourceOf(
  path: string,
  mounts: readonly (readonly [source: string, target: string])[],
): string | undefined {
  const [innermost] = mounts
    .map(([source, target]) => ({
      source,
      rest: relative(resolve("/", target), resolve("/", path)),
    }))
    .filter(({ rest }) => !/^\.\.(\/|$)/.test(rest))
    .sort((a, b) => a.rest.length - b.rest.length);
  return innermost && join(innermost.source, innermost.rest);
}

/**
 * @throws Error for an input that is neither mounted from the machine nor one of the cluster's
 *   certificates
 */
export function machinePath(
  path: string,
  use: PathUse,
  { mounts, volumes, cwd, logDir }: ControlPlaneFiles,
): string {
  const podMounts = volumes.map(
    ({ hostPath = "", mountPath = "" }) => [hostPath, mountPath] as const,
  );
  const nodeMounts = mounts.map(
    ({ hostPath = "", containerPath = "" }) => [resolve(cwd, hostPath), containerPath] as const,
  );
  const found = sourceOf(sourceOf(path, podMounts) ?? path, nodeMounts);
  if (found) return found;
  if (logDir && dirname(path) === "/etc/kubernetes/pki")
    return join(logDir, "../pki", basename(path).replace(/^front-proxy-/, "front-proxy/"));
  if (use === "output" && logDir) return join(logDir, basename(path));
  throw new Error(`${path} does not come from the extraMounts of the first control plane node`);
}
