// Selects the cluster that a command acts on. The caller passes in the machine's clusters, so there
// is no I/O here.
import { UsageError } from "../../api/options/usage-error.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { contextName } from "../credentials/kubeconfig/kubeconfig.ts";
import type { CurrentContext } from "../credentials/kubeconfig/user-config.ts";
import { roleOf } from "../model/cluster-file.ts";
import { startRemedy, type TargetCluster } from "../model/remedy.ts";
import type { KnownCluster } from "./catalog.ts";

/** Returns the command-line flag that selects this cluster regardless of the working directory. */
export const flagFor = ({ name, path, state, id }: KnownCluster): string =>
  name
    ? `--name ${name}`
    : state === "orphaned"
      ? `--name ${id}`
      : `--data-dir ${shellQuote(path)}`;

const contextOf = ({ path, name, cluster }: KnownCluster): string =>
  contextName(path, { ...cluster, name });

const isUp = ({ state }: KnownCluster): boolean => state === "running" || state === "orphaned";

/**
 * Finds a cluster by name or ID. A newer cluster takes precedence over one with the same name
 * that has lost its data directory.
 */
export function findByName(known: readonly KnownCluster[], name: string): KnownCluster | undefined {
  const named = known.filter((c) => c.name === name);
  return (
    named.find((c) => c.state !== "orphaned" && c.state !== "missing") ??
    named[0] ??
    known.find((c) => c.id === name)
  );
}

/** Finds a cluster by the name of its kubeconfig context, such as "kubun-dev". */
export const findByContextName = (
  known: readonly KnownCluster[],
  context: string,
): KnownCluster | undefined =>
  known.find((c) => c.state !== "orphaned" && contextOf(c) === context);

/**
 * Finds the cluster of a kubeconfig context, by the name that `up` wrote or else by the URL of a
 * running cluster.
 */
export function findByContext(
  known: readonly KnownCluster[],
  context: CurrentContext | undefined,
): KnownCluster | undefined {
  if (!context) return undefined;
  const named = known.filter((c) => contextOf(c) === context.cluster);
  // A kubeconfig copied from another machine may have the same name.
  const sameServer = named.find(
    (c) => c.cluster?.server === undefined || c.cluster.server === context.server,
  );
  return (
    sameServer ?? known.find((c) => c.state === "running" && c.cluster?.server === context.server)
  );
}

/**
 * Infers the cluster when no flag selects a cluster and the working directory does not contain one.
 * @param preferred a data directory whose cluster is chosen if the kubeconfig context matches no
 *   cluster
 * @throws UsageError if neither the context nor `preferred` matches and several clusters are
 *   running
 */
export function inferCluster(
  known: readonly KnownCluster[],
  context: CurrentContext | undefined,
  preferred?: string,
): KnownCluster | undefined {
  const found = findByContext(known, context) ?? known.find((c) => c.path === preferred);
  if (found) return found;
  const running = known.filter(isUp);
  if (running.length < 2) return running[0];
  throw new UsageError(
    `${running.length} clusters are running; choose one with ${running.map(flagFor).join(" or ")}`,
  );
}

/**
 * Like `inferCluster`, for commands that stop a cluster. An unnamed project cluster is chosen only
 * if the kubeconfig context points to it.
 */
export function inferClusterToStop(
  known: readonly KnownCluster[],
  context: CurrentContext | undefined,
  installed: string,
): KnownCluster | undefined {
  const belongsToMachine = ({ name, path, cluster }: KnownCluster) =>
    name || path === installed || roleOf(cluster) !== "first";
  return known.filter(isUp).some(belongsToMachine)
    ? inferCluster(known, context)
    : findByContext(known, context);
}

/** The warning for a cluster that is stopped only because no other one runs. */
export function otherContextWarning(
  known: readonly KnownCluster[],
  context: CurrentContext | undefined,
  path: string,
): string | undefined {
  const chosen = known.find((c) => c.path === path);
  if (!context || !chosen || findByContext(known, context)) return undefined;
  // A joined machine's context leads to its cluster through another machine.
  if (roleOf(chosen.cluster) !== "first") return undefined;
  return `kubectl's context ${context.name} is not a kubun cluster of this machine, so the only running one is stopped; pass ${flagFor(chosen)} to choose it explicitly`;
}

/**
 * @param missing the start of the message, such as "no cluster in /tmp/x"
 * @param deletes whether the command deletes data, so that it must not suggest another cluster
 */
export function noClusterMessage(
  missing: string,
  known: readonly KnownCluster[],
  deletes: boolean,
  subject?: TargetCluster,
): string {
  if (known.length === 0) return `${missing}: ${startRemedy(subject)} creates one`;
  if (deletes || known.length > 3) return `${missing}: 'kubun list' shows those that exist`;
  return `${missing}: select another with ${known.map(flagFor).join(" or ")}`;
}
