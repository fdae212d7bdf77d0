import type { ClusterFile } from "../model/cluster-file.ts";
import type { ResolvedSpec } from "../model/spec.ts";
import { isolatedProvider } from "./isolated.ts";
import { machineProvider } from "./machine.ts";
import type { HostProvider } from "./provider.ts";
import { rootlessProvider } from "./rootless.ts";

/** The provider of an existing cluster, or of settings that root is going to start. */
export function providerOf(cluster: Pick<ClusterFile, "isolateNodes" | "rootless">): HostProvider {
  if (cluster.isolateNodes) return isolatedProvider;
  return cluster.rootless ? rootlessProvider : machineProvider;
}

/** The provider with which a user starts `spec`. */
export function providerForStart(
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
  isRoot: boolean,
): HostProvider {
  const becomesRootless = !isRoot && spec.runtime !== "none";
  return providerOf({ ...spec, rootless: becomesRootless ? {} : stored?.rootless });
}
