// `kubun doctor`: prints what a start would decide, for every cluster of this machine, and advice.

import { existsSync } from "node:fs";
import { knownClusters } from "../cluster/catalog/catalog.ts";
import { evaluate } from "../cluster/doctor/checks.ts";
import { gatherFacts } from "../cluster/doctor/facts.ts";
import {
  applyRules,
  type Check,
  canStart,
  missing,
  ok,
  renderChecks,
  warning,
} from "../cluster/doctor/finding.ts";
import { nodeRules } from "../cluster/doctor/node-checks.ts";
import { gatherNodeFacts } from "../cluster/doctor/node-facts.ts";
import { blockedPortProblems } from "../cluster/health/blocked-ports.ts";
import { conflictProblems } from "../cluster/health/conflicts.ts";
import {
  checkDataDirFiles,
  checkRunningCluster,
  notResponding,
} from "../cluster/health/examine.ts";
import { withoutDuplicates } from "../cluster/health/report.ts";
import { type Decision, templateOf } from "../cluster/lifecycle/decision.ts";
import { previewJoin } from "../cluster/lifecycle/join-worker.ts";
import { decideComponents, previewUp } from "../cluster/lifecycle/preview.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { NEEDS_LINUX_HINT } from "../cluster/model/needs-linux.ts";
import { type Problem, preventsStart } from "../cluster/model/problems.ts";
import {
  commandLine,
  remedyLine,
  runsAsRoot,
  setTargetCluster,
  startRemedy,
  storedCluster,
} from "../cluster/model/remedy.ts";
import { clusterTitle } from "../cluster/model/title.ts";
import { isRoot, sudoUser } from "../cluster/model/user.ts";
import { SpecError } from "../components/model/spec-error.ts";
import { errorMessage } from "../platform/errors.ts";
import { isLinux } from "../platform/system.ts";
import { renderWithFlagNames } from "./cluster/up/request.ts";
import { clusterFlags, locateCluster, selectedCluster } from "./model/find-cluster.ts";
import { command, optionalText, UsageError } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";
import { installedPreviews } from "./service/install.ts";

const withFlagNames = (template: string): string => renderWithFlagNames(new SpecError(template));

function preview(dir: DataDir): Promise<Decision> {
  const stored = dir.read();
  if (stored?.worker) return previewJoin({ dir, nodeOptions: {} });
  if (!stored?.hasSeparateComponents) return previewUp(dir, {});
  const options = {
    hasNode: existsSync(dir.file("node")),
    allowUnenforcedLimits: stored.allowUnenforcedLimits === true,
  };
  return decideComponents(dir, { ...options, isPreview: true });
}

/** A refusal that a row of its check shows already gets no second one. */
function rowsOf({ rows, refusals, warnings, notes }: Decision): Check[] {
  const isShown = (check: string): boolean =>
    ["node", "rootless"].includes(check) && !canStart(rows);
  const isNew = (note: string): boolean => !rows.some(({ message }) => message.includes(note));
  return [
    ...rows,
    ...[...warnings, ...notes.filter(isNew)].map((text) => ({
      name: "start",
      ...warning(withFlagNames(text)),
    })),
    ...refusals
      .filter(({ check }) => !isShown(check))
      .map(({ check, error }) => ({ name: check, ...missing(withFlagNames(templateOf(error))) })),
  ];
}

const isUnreadable = ({ path }: DataDir): boolean => existsSync(path) && !existsSync(`${path}/.`);

interface Verdict {
  rows: Check[];
  decision?: Decision;
}

/** What this user can tell about the next start in a directory. */
async function judge(dir: DataDir): Promise<Verdict> {
  const stored = storedCluster(dir);
  const isAnotherUsers = isRoot()
    ? stored?.rootless !== undefined
    : stored
      ? runsAsRoot(stored) && !stored.hasSeparateComponents
      : isUnreadable(dir);
  if (isAnotherUsers) {
    const fix = isRoot() ? undefined : remedyLine("doctor", dir);
    return {
      rows: [{ name: "start", ...warning("not checked, because another user runs it", fix) }],
    };
  }
  try {
    const ofService = isRoot() ? (await installedPreviews()).get(dir.path) : undefined;
    const decision = await (ofService ? ofService() : preview(dir));
    const install = ["install", stored?.worker ? "join" : "up"];
    const start = ofService
      ? `'${commandLine(install, sudoUser() !== undefined)}'`
      : startRemedy(dir);
    // A remedy's flags belong to the start, and not to this command.
    const withCommand = (row: Check): Check =>
      stored && row.state === "missing" && !row.fix && /(with|by|add) --/.test(row.message)
        ? {
            ...row,
            fix: `pass the flags to ${stored.hasSeparateComponents ? "the kubelet" : start}`,
          }
        : row;
    return { rows: rowsOf(decision).map(withCommand), decision };
  } catch (error) {
    const text = error instanceof UsageError ? templateOf(error) : errorMessage(error);
    return { rows: [{ name: "start", ...missing(withFlagNames(text)) }] };
  }
}

/** For a cluster whose start has not tested the machine. What a node lacks does not concern it. */
async function nodeAdvice(dir: DataDir): Promise<Check[]> {
  const needs = { runtime: "embedded", dualStack: false, hasOwnCni: false } as const;
  return applyRules(nodeRules, await gatherNodeFacts(dir, needs)).map((row) =>
    row.state === "missing" ? { ...row, state: "warning" } : row,
  );
}

/** One row for each further cluster, service and worker, or its refusals. */
async function otherClusters(selected: DataDir): Promise<Check[]> {
  const rows: Check[] = [];
  for (const { path, state, name } of knownClusters()) {
    if (path === selected.path || ["missing", "orphaned", "deleting"].includes(state)) continue;
    const dir = new DataDir(path);
    setTargetCluster(dir);
    const { rows: all, decision } = await judge(dir);
    const shown = decision ? all.filter((row) => row.state === "missing") : all;
    const title = clusterTitle({ path, name });
    for (const row of shown.length > 0 ? shown : [ok("can start")])
      rows.push({ ...row, name: "other cluster", message: `${title}: ${row.message}` });
  }
  return rows;
}

function verdictOf(own: readonly Check[], others: readonly Check[]): string {
  if (own.some(isDiskFull)) return "The disk is full: a cluster can't run pods here.";
  if (!canStart(own)) return "A cluster can't start here yet.";
  if (!canStart(others)) return "Another cluster of this machine can't start yet.";
  return own.some(({ code }) => code?.endsWith("Conflict"))
    ? "A cluster can start here, but its pods may be cut off until the conflict is fixed."
    : "A cluster can start here.";
}

async function clusterProblems(dir: DataDir): Promise<Problem[]> {
  const cluster = dir.read();
  // `status` examines separate components, whose files are elsewhere.
  if (cluster?.hasSeparateComponents) return [];
  if (!isRunning(cluster)) return cluster ? checkDataDirFiles(dir, cluster) : [];
  return (
    (await checkRunningCluster(dir, cluster))?.problems ?? [
      notResponding(cluster),
      ...checkDataDirFiles(dir, cluster),
    ]
  );
}

/** `up` starts a cluster on a full disk, but only so that its user can delete things. */
const isDiskFull = ({ code }: Pick<Check, "code">): boolean =>
  code === "DiskFull" || code === "InodesExhausted";

/**
 * Converts a cluster's problem to a check. Its state is "missing" only if the problem prevents a
 * start, or any work after it.
 */
const asCheck = (found: Problem): Check => ({
  name: "cluster",
  state: preventsStart(found) || isDiskFull(found) ? "missing" : "warning",
  code: found.code,
  message: `${found.code}: ${found.message}`,
  fix: found.remedy,
});

const notLinux: Check = {
  name: "system",
  state: "missing",
  message: "a node needs Linux; the control plane does not",
  fix: NEEDS_LINUX_HINT,
};

function isReadable(dir: DataDir): boolean {
  try {
    dir.read();
    return true;
  } catch {
    return false;
  }
}

/** The decision for one cluster, the advice for the machine, and the cluster's problems. */
async function checksOf(dir: DataDir): Promise<Check[]> {
  const { rows, decision } = isLinux || storedCluster(dir) ? await judge(dir) : { rows: [] };
  // `judge` has reported a record that cannot be read.
  if (!isReadable(dir)) return rows;
  const networks = isLinux ? (dir.read() ?? decision?.spec) : undefined;
  // What refuses the start, such as a file in place of a directory, can also break these.
  const unlessRefused = (error: unknown): Problem[] => {
    if (canStart(rows)) throw error;
    return [];
  };
  const problems = withoutDuplicates([
    ...(await clusterProblems(dir).catch(unlessRefused)),
    ...(networks ? await conflictProblems(networks).catch(unlessRefused) : []),
    ...(networks ? await blockedPortProblems(networks).catch(unlessRefused) : []),
  ]);
  // The row for the firewall judges only the chains that a cluster opens.
  const isContradicted = ({ name, state }: Check): boolean =>
    name === "firewall" &&
    state === "ok" &&
    problems.some(({ code }) =>
      ["FirewallConflict", "PortBlocked", "PortWillClose"].includes(code),
    );
  const advice = isLinux
    ? [...(decision?.facts ? [] : await nodeAdvice(dir)), ...evaluate(await gatherFacts(dir))]
    : [notLinux];
  return [
    ...(isRoot() ? [{ name: "root", ...ok("this user is root") }] : []),
    ...rows.filter(({ message }) => !problems.some(({ code }) => message.includes(`(${code})`))),
    ...advice.map(
      (check): Check =>
        isContradicted(check)
          ? { ...check, state: "warning", message: "needs attention, as shown below" }
          : check,
    ),
    ...problems.map(asCheck),
  ];
}

export default command({
  name: "doctor",
  summary: "Checks whether this machine can run a cluster, and shows how to fix problems",
  examples: [
    ["kubun doctor", "Check this machine and each of its clusters; most checks need sudo"],
    [
      "kubun doctor -o json",
      "Print the results as JSON; the exit code is 1 if a cluster cannot start",
    ],
  ],
  flags: {
    ...clusterFlags,
    "data-dir": optionalText(
      "DIR",
      "data directory of the cluster to check for; it need not exist",
    ),
    output,
  },
  async run(values) {
    // The machine can be checked even if it is unclear which cluster is meant.
    const { dir } = await locateCluster(values, { allowsLocal: true }).catch(() =>
      selectedCluster(values),
    );
    const own = await checksOf(dir);
    const isChosen = values.name ?? values["data-dir"] ?? (process.env.KUBUN_CLUSTER || undefined);
    const others = isChosen === undefined ? await otherClusters(dir) : [];
    const checks = [...own, ...others];
    const ready = canStart(checks);
    process.stdout.write(
      values.output === "json"
        ? `${JSON.stringify({ ready, checks }, null, 2)}\n`
        : `${renderChecks(checks)}\n${verdictOf(own, others)}\n`,
    );
    return ready ? 0 : 1;
  },
});
