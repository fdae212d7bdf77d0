// `kubun clone`: an independent copy of a cluster.

import { existsSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { type CloneOptions, cloneCluster } from "../../backup/clone/clone.ts";
import { shareFlag } from "../../backup/share-flag.ts";
import { knownClusters } from "../../cluster/catalog/catalog.ts";
import { findByName } from "../../cluster/catalog/select.ts";
import { checkKubeconfig } from "../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { settle } from "../../cluster/lifecycle/settle.ts";
import { up } from "../../cluster/lifecycle/up.ts";
import { preloadDetached } from "../../cluster/main-process.ts";
import { isS3 } from "../../cluster/model/backup-settings.ts";
import { needsRootToRun } from "../../cluster/model/cluster-file.ts";
import { parseClusterName } from "../../cluster/model/cluster-name.ts";
import { type DataDir, ownProcess } from "../../cluster/model/data-dir.ts";
import { nodeFlags } from "../../cluster/model/node-spec.ts";
import { isRoot, isRootless } from "../../cluster/model/owner.ts";
import {
  remedy,
  setTargetCluster,
  startRemedy,
  storedCluster,
} from "../../cluster/model/remedy.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle, kubernetesVersionLabel } from "../../cluster/model/title.ts";
import { withoutOperation } from "../../cluster/model/transitions.ts";
import { originalArgs } from "../../cluster/model/typed-words.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { isLinux } from "../../platform/system.ts";
import type { CommandLock } from "../model/cluster-lock.ts";
import {
  type ClusterSelector,
  clusterNames,
  findCluster,
  lockClusterToStart,
} from "../model/find-cluster.ts";
import { bool, command, optionalText, UsageError } from "../model/flags.ts";
import { runAsMappedRoot } from "../model/mapped-root.ts";
import { timeFlag } from "../model/time.ts";
import { reporter } from "./up/report.ts";
import { readSettingFlags } from "./up/request.ts";

const { allowUnenforcedLimits, allowUnenforcedPolicies } = nodeFlags;

/** Parses a cluster name or, if it contains a slash, a directory. */
function choiceOf(word: string): ClusterSelector {
  if (word.includes("/")) return { "data-dir": word };
  try {
    return { name: parseClusterName(word) };
  } catch (error) {
    throw new UsageError(
      `${JSON.stringify(word)}: a name ${(error as Error).message}; for a directory, write ./${word}`,
    );
  }
}

/**
 * Takes no lock yet, or two clones between the same clusters would wait for each other.
 * @param source a cluster's name or data directory
 */
function findSource(source: string): ReturnType<typeof findCluster> {
  const isName = findByName(knownClusters(), source) !== undefined;
  if (!isName && (isS3(source) || (existsSync(source) && statSync(source).isFile())))
    throw new UsageError(
      `${source} is not a cluster: if it is a backup, run 'kubun restore ${shellQuote(source)} --name NAME' first, and then use NAME`,
    );
  const isDirectory = !isName && existsSync(join(source, "cluster.json"));
  return findCluster(isDirectory ? { "data-dir": source } : choiceOf(source));
}

/** Creates a stopped clone. Returns lines for the user. */
async function cloneInto(
  source: DataDir,
  target: DataDir,
  lock: CommandLock,
  options: Pick<CloneOptions, "name" | "at" | "operation" | "share">,
): Promise<string[]> {
  const { dir, cluster } = await findCluster(
    { "data-dir": source.path, lock },
    { lockMode: "shared" },
  );
  using _ = { [Symbol.dispose]: () => dir.lock?.release() };
  if (!isRoot() && cluster.owner) throw needsRoot("only root can read this cluster's data");
  checkMayChange(cluster);
  await settle(dir, { kind: "copy-from" });
  if (!isRoot() && cluster.rootless) {
    const at = options.at === undefined ? [] : [`--at=${new Date(options.at).toISOString()}`];
    const code = await runAsMappedRoot(
      [
        "clone",
        "--start=false",
        ...at,
        `--share=${options.share?.join() ?? ""}`,
        dir.path,
        options.name ?? target.path,
      ],
      lock,
    );
    if (code !== 0) throw new Error(`failed to clone ${clusterTitle(dir)}`);
    return [];
  }
  if (!isRoot() && needsRootToRun(cluster)) throw needsRoot("a clone of this cluster needs root");
  const notes: string[] = [];
  const cloned = await cloneCluster(dir, dir.read() ?? cluster, target, {
    ...options,
    note: (line) => void notes.push(line),
  });
  return [`Cloned ${cloned} to ${target.path}`, ...notes];
}

function endClone(dir: DataDir): void {
  if (dir.read()) dir.update((record) => withoutOperation(record, "clone"));
}

export default command({
  name: "clone",
  progressMessage: "cloning the cluster",
  summary:
    "Starts an independent copy of a running or stopped cluster, with its images and volumes",
  usage: "SOURCE NAME",
  description:
    "SOURCE and NAME are names of clusters or, with a slash in them, data directories. The clone has its own keys, ports and networks.",
  examples: [
    ["kubun clone dev test-1", "Start a copy of the cluster dev as test-1"],
    [
      "kubun clone .kubun ./copy --start=false",
      "Copy the cluster in a directory to another, without starting it",
    ],
    [
      "kubun clone dev before --at 10m",
      "Start a copy with the objects as they were ten minutes ago",
    ],
  ],
  flags: {
    at: timeFlag(
      "take the objects as they were at this time, or this long ago; images and volumes are today's",
    ),
    share: shareFlag,
    start: bool(true, "start the clone in the background"),
    kubeconfig: optionalText(
      "FILE",
      "where to write the clone's admin kubeconfig, instead of switching kubectl's context",
    ),
  },
  // A start can be refused with these as its remedy.
  settings: { allowUnenforcedLimits, allowUnenforcedPolicies },
  maxArguments: 2,
  validArgs: (_, args) => (args.length === 0 ? clusterNames() : []),
  async run(values, [source, target], given) {
    const { at, share, start, kubeconfig, lock } = values;
    const { values: settings } = await readSettingFlags({ values, given });
    if (!source || !target)
      throw new UsageError(
        "clone needs a cluster and a name for its copy: kubun clone SOURCE NAME",
      );
    const ofStart = [...given].find((flag) => /^(kubeconfig|allow-)/.test(flag));
    if (ofStart && !start)
      throw new UsageError(`--${ofStart} can't be used with --start=false: pass it to 'kubun up'`);
    if (kubeconfig !== undefined) await checkKubeconfig(kubeconfig);
    const { dir, name } = await lockClusterToStart({ ...choiceOf(target), lock });
    // Spawn the clone's main process now, so that it loads its modules while this process copies
    // the data.
    using preloaded = start && isLinux ? preloadDetached(dir, 0) : undefined;
    const original = await findSource(source);
    // A time such as 10m is a different one at each repeat, so only the same words repeat it.
    const line = [original.cluster.id, ...(at === undefined ? [] : originalArgs())].join(" ");
    const operation = { kind: "clone", process: ownProcess(), command: line } as const;
    const unfinished = await settle(dir, { kind: "copy-into", command: line });
    const lines =
      unfinished?.kind === "clone"
        ? [`Finishing the interrupted clone in ${dir.path}`]
        : await cloneInto(original.dir, dir, lock!, { name, at, share, operation });
    for (const each of lines) process.stdout.write(`${each}\n`);
    // Finding the source made it the cluster that suggested commands name.
    setTargetCluster(dir);
    // This is the re-executed process in the user namespace. Its parent starts the clone.
    if (isRootless()) return;
    checkMayChange(dir.read());
    dir.set({ operation });
    using _ = { [Symbol.dispose]: () => endClone(dir) };
    if (!start)
      return void process.stdout.write(
        `Start it with ${startRemedy(dir)}. It has ${kubernetesVersionLabel(storedCluster(dir))}.\n`,
      );
    return await up(
      dir,
      settings,
      { detach: true, verbosity: 0, kubeconfig: kubeconfig && resolve(kubeconfig) },
      reporter,
      preloaded,
    ).catch((error: unknown) => {
      process.stderr.write(
        `The clone was created but did not start. ${startRemedy(dir)} tries again, with any flags that are named below, and ${remedy("down --purge", dir)} deletes it.\n`,
      );
      throw error;
    });
  },
});
