// The messages with which a command that needs root asks the user to run it again with sudo.

import { UsageError } from "../../api/options/usage-error.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { isRealRoot, isRoot } from "./owner.ts";
import {
  clusterSelectorFlag,
  commandLine,
  currentTargetCluster,
  runsAsRoot,
  storedCluster,
} from "./remedy.ts";
import { commandNameWordCount, originalArgs } from "./typed-words.ts";

/** The user's command line, with a flag added for the cluster that was inferred. */
function argsWithSelector(): readonly string[] {
  const [words, subject] = [originalArgs(), currentTargetCluster()];
  if (!subject?.isImplicit) return words;
  return words.toSpliced(commandNameWordCount(), 0, ...clusterSelectorFlag(subject));
}

export const sudoCommand = (): string => commandLine(argsWithSelector(), true);

/**
 * Whether an unprivileged user created this named or rootless cluster. Root refuses to start such a
 * cluster.
 */
export const isUsersCluster = (cluster: ClusterFile | undefined): boolean =>
  cluster !== undefined && !runsAsRoot(cluster) && Boolean(cluster.name ?? cluster.rootless);

/** The sentence that follows the reason why a command needs root. */
export function sudoAdvice(): string {
  const subject = currentTargetCluster();
  return originalArgs()[0] === "up" && subject && isUsersCluster(storedCluster(subject))
    ? "This cluster was created without root, and stays so: use sudo with another --name"
    : `Run:\n  ${sudoCommand()}`;
}

/** @param reason such as "a node needs root" */
export const needsRoot = (reason: string): UsageError =>
  new SpecError(`${reason}. ${sudoAdvice()}`);

/**
 * Throws UsageError if root runs the cluster and this user is not root. Its owner can read it, but
 * not start or stop it.
 */
export function checkMayChange(cluster: ClusterFile | undefined): void {
  if (cluster?.owner && !isRoot()) throw needsRoot("this cluster runs as root");
  // A rootless cluster's images and volumes belong to its user's subordinate IDs.
  if (cluster?.rootless && isRealRoot())
    throw new UsageError(
      `this cluster runs without root: run this command as its user, without sudo:\n  ${commandLine(argsWithSelector(), false)}`,
    );
}
