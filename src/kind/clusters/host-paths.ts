import { makeDirectories, sudoUser } from "../../cluster/model/owner.ts";
import type { SpecValues } from "../../cluster/model/spec.ts";

/**
 * Creates the missing sources of `extraMounts` as directories, as Docker does. Returns those that
 * only root can create.
 */
export function createHostPaths({ nodeMounts = [] }: SpecValues): string[] {
  return nodeMounts.flatMap(({ hostPath }) => {
    try {
      makeDirectories(hostPath, sudoUser());
      return [];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
      return hostPath;
    }
  });
}
