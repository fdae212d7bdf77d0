// How a command that needs root tells the user to run it again.

import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { isMachineRoot, isRoot } from "../../cluster/model/owner.ts";
import { isExecutable, sourceFile } from "../../platform/program.ts";
import { shellWord } from "../../platform/shell-word.ts";
import { UsageError } from "./flags.ts";

/** With the program's full path, because sudo resets PATH. */
export const sudoCommand = (args: readonly string[] = process.argv.slice(2)): string =>
  ["sudo", isExecutable ? process.execPath : sourceFile("../bin/kubun"), ...args].map(shellWord).join(" ");

/** @param reason such as "a node needs root" */
export const needsRoot = (reason: string): UsageError => new UsageError(`${reason}. Run:\n  ${sudoCommand()}`);

/** Throws UsageError if root runs the cluster and this user is not root. Its owner can read it, but not start or stop it. */
export function checkMayChange(cluster: ClusterFile | undefined): void {
  if (cluster?.owner && !isRoot()) throw needsRoot("this cluster runs as root");
  // Its images and volumes belong to that user's subordinate IDs.
  if (cluster?.rootless && isMachineRoot())
    throw new UsageError("this cluster runs without root: run this command as its user, without sudo");
}
