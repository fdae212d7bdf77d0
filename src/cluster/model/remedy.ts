// The kubun commands that messages tell a user to run. Each works as printed, from any directory
// and with any kubectl context: it names its cluster, and has sudo and the program's path where
// they are needed.

import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { migrateRecord, type StoredRecord } from "../../migrations/cluster/mod.ts";
import { hasLauncher, launcher, selfCommand } from "../../platform/program.ts";
import { isSamePath, realPath } from "../../platform/real-path.ts";
import { which } from "../../platform/runtime/which.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { type ClusterFile, roleOf } from "./cluster-file.ts";
import { VERSION_VARIABLE } from "./default-version.ts";
import { isService } from "./service-variable.ts";
import { namedClusterDir, stateDirs, tryReadJson } from "./state-dir.ts";
import { isRealRoot, sudoUser } from "./user.ts";

/** The cluster that a command is about. */
export interface TargetCluster {
  /** The cluster's data directory. */
  readonly path: string;
  /**
   * The cluster's name or ID, for when the data directory does not hold the cluster yet, or no
   * longer does.
   */
  readonly name?: string | undefined;
  /**
   * Set if the cluster was inferred. The same command line under sudo could then infer another
   * cluster.
   */
  readonly isImplicit?: boolean;
}

/** The commands that the owner of a root-run cluster can use without sudo. */
const OWNER_COMMANDS =
  /^(status|logs|image|console|config|kubeconfig|kubectl|history|flows|fault|clock|(token|machines) list)\b/;
/** The commands that have no --name flag. */
const DATA_DIR_COMMANDS = /^(join|leave)\b/;

let current: TargetCluster | undefined;

/**
 * Sets the one cluster that this process works on. Code that selects a cluster calls this, so that
 * every message names it.
 */
export function setTargetCluster(subject: TargetCluster | undefined): void {
  current = subject;
}

export const currentTargetCluster = (): TargetCluster | undefined => current;

/** Like `DataDir.read`, without its checks: undefined for a file that cannot be read. */
export function storedCluster({ path }: TargetCluster): ClusterFile | undefined {
  const stored = tryReadJson<StoredRecord>(join(path, "cluster.json"));
  return stored && migrateRecord(stored, path);
}

export const runsAsRoot = ({ runDir }: ClusterFile): boolean => runDir.startsWith("/run/kubun/");

/** The flag that selects a cluster from anywhere. */
export function clusterSelectorFlag(subject: TargetCluster): [flag: string, value: string] {
  const name = subject.name ?? storedCluster(subject)?.name;
  if (name === undefined) return ["--data-dir", subject.path];
  // Root and a user can each have a cluster of this name.
  const isNameAmbiguous = stateDirs()
    .map((state) => namedClusterDir(name, state))
    .some((path) => existsSync(path) && realPath(path) !== subject.path);
  return isNameAmbiguous ? ["--data-dir", subject.path] : ["--name", name];
}

/** The flag that a user changes to get another cluster than this one. Reads no record. */
export function selectorFlagOf(subject: TargetCluster | undefined = current): string {
  const path = subject?.path ?? "";
  const isNamed = stateDirs().some((state) =>
    isSamePath(namedClusterDir(basename(path), state), path),
  );
  return isNamed ? "--name" : "--data-dir";
}

function program(withSudo: boolean): string[] {
  if (!hasLauncher()) return selfCommand();
  // Print the full path unless "kubun" is sure to resolve: sudo has its own PATH, and
  // node_modules/.bin is on PATH only in npm scripts.
  const found = withSudo && !sudoUser() ? undefined : which("kubun");
  return [
    found && !found.includes("/node_modules/") && realPath(found) === realPath(launcher())
      ? "kubun"
      : launcher(),
  ];
}

/** A shell line that runs this copy of kubun. */
export function commandLine(args: readonly string[], withSudo: boolean): string {
  const hasDirectory = args.some((arg) => arg.startsWith("--data-dir"));
  const variables = [
    ...(hasDirectory ? [] : ["KUBUN_HOME"]),
    ...(args[0] === "join" ? ["KUBUN_TOKEN"] : []),
    ...(["up", "run", "install"].includes(args[0] ?? "") ? [VERSION_VARIABLE] : []),
  ].filter((name) => process.env[name]);
  const sudo = withSudo ? ["sudo", ...variables.map((name) => `--preserve-env=${name}`)] : [];
  return [...sudo, ...program(withSudo), ...args].map(shellQuote).join(" ");
}

function needsSudo(command: string, cluster: ClusterFile | undefined): boolean {
  // A system service runs as root without SUDO_UID, but its messages are read by the cluster's
  // owner, who needs sudo.
  const readerIsRoot = isRealRoot() && !sudoUser() && !(cluster?.owner && which("sudo"));
  if (readerIsRoot) return false;
  if (!cluster) return isRealRoot();
  return (
    runsAsRoot(cluster) &&
    !((cluster.owner || cluster.hasSeparateComponents) && OWNER_COMMANDS.test(command))
  );
}

/**
 * A command for a message, in single quotes: `remedy("down --purge")` is
 * `'sudo kubun down --purge --name dev'`.
 *
 * @param command the subcommand and its arguments. Pass an array if an argument can contain a space
 * @param subject by default the cluster of this process. A component that runs alone has none
 */
export const remedy = (
  command: string | readonly string[],
  subject: TargetCluster | undefined = current,
): string => `'${remedyLine(command, subject)}'`;

/** Like `remedy`, without the quotes, for a line of its own. */
export function remedyLine(
  command: string | readonly string[],
  subject: TargetCluster | undefined = current,
): string {
  const words = typeof command === "string" ? command.split(" ") : command;
  const text = words.map(shellQuote).join(" ");
  if (!subject) return `kubun ${text}`;
  const selector = DATA_DIR_COMMANDS.test(text)
    ? ["--data-dir", subject.path]
    : clusterSelectorFlag(subject);
  // For `kubun kubectl`, the selector goes first, because everything from kubectl's first argument
  // on is passed to kubectl.
  const endOfFlags = words.includes("--") ? words.indexOf("--") : words.length;
  const args = words.toSpliced(words[0] === "kubectl" ? 1 : endOfFlags, 0, ...selector);
  return commandLine(args, needsSudo(text, storedCluster(subject)));
}

/** The command that starts a cluster, or this machine's part of one that it joined. */
export function startRemedy(subject: TargetCluster | undefined = current): string {
  const cluster = subject && storedCluster(subject);
  if (cluster?.hasSeparateComponents) return `'${commandLine(["apiserver"], false)}'`;
  return remedy(roleOf(cluster) === "first" ? "up --detach" : "join --detach", subject);
}

/** The steps of docs/upgrade.md that restart a running cluster, or a machine's part of one. */
export function upgradeRemedy(subject: TargetCluster | undefined = current): string {
  const cluster = subject && storedCluster(subject);
  if (cluster?.hasSeparateComponents) return "restart each component in its terminal";
  const withSudo = needsSudo("install", cluster);
  if (cluster && isService(cluster)) return `run '${commandLine(["install"], withSudo)}'`;
  // Unlike `down`, this leaves the pods running.
  const stop =
    cluster?.pid && roleOf(cluster) !== "first"
      ? `'${withSudo ? "sudo " : ""}kill ${cluster.pid}'`
      : remedy("down", subject);
  return `run ${stop} and ${startRemedy(subject)}`;
}

/** The command that stops another cluster that conflicts with this one. */
export const stopRemedy = (id: string, dataDir: string | undefined): string =>
  remedy(
    "down",
    dataDir === undefined ? { path: `/run/kubun/${id}`, name: id } : { path: dataDir },
  );

/** The remedies for changing a setting that is fixed when a cluster is created. */
export const recreateRemedy = (subject: TargetCluster | undefined = current): string =>
  subject && roleOf(storedCluster(subject)) !== "first"
    ? `leave the flag out, or run ${remedy("leave", subject)} first`
    : `leave the flag out, choose another --name or --data-dir, or delete the cluster first with ${remedy("down --purge", subject)}`;
