// The few facts that a start without a plan needs too, as after a crash.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { recreateRemedy, remedy } from "../model/remedy.ts";
import type { ResolveContext } from "../spec/resolve.ts";

/** @param state by default that of a cluster whose main process has exited, or is about to */
export const resolveContextOf = (
  dir: DataDir,
  stored: ClusterFile | undefined,
  state?: ResolveContext["state"],
): ResolveContext => ({
  path: dir.path,
  state: state ?? (stored?.pid === undefined ? "stopped" : "containers"),
  nodeName: nodeNameOf(),
  isRuntimeSocketMissing:
    !state && stored?.runtime === "external" && !existsSync(stored.runtimeEndpoint ?? ""),
  remedies: stored && { stop: remedy("down"), recreate: recreateRemedy() },
});

/** Returns the kubeconfig path of the last start, unless its directory is gone. */
export const lastKubeconfig = (dir: DataDir, stored: ClusterFile | undefined): string =>
  stored?.kubeconfig && existsSync(dirname(stored.kubeconfig))
    ? stored.kubeconfig
    : dir.file("admin.kubeconfig");
