// `kubun doctor`: prints the plan of the next start, for every cluster of this machine, and advice.

import { existsSync } from "node:fs";
import { knownClusters } from "../cluster/catalog/catalog.ts";
import { evaluate } from "../cluster/doctor/checks.ts";
import { gatherFacts } from "../cluster/doctor/facts.ts";
import { nodeRules } from "../cluster/doctor/node-checks.ts";
import { gatherNodeFacts } from "../cluster/doctor/node-facts.ts";
import { about, applyRules, missing, ok, renderTable, warning } from "../cluster/doctor/rules.ts";
import { blockedPortProblems } from "../cluster/health/blocked-ports.ts";
import { conflictProblems } from "../cluster/health/conflicts.ts";
import {
  checkDataDirFiles,
  checkRunningCluster,
  notResponding,
} from "../cluster/health/examine.ts";
import { withoutDuplicates } from "../cluster/health/report.ts";
import { joinRequestOf } from "../cluster/lifecycle/join-worker.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { type Finding, isError, visible } from "../cluster/model/finding.ts";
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
import type { StartRequest } from "../cluster/plan/facts.ts";
import { isFixedByFlags, isSummary, START } from "../cluster/plan/findings.ts";
import { templateOf } from "../cluster/plan/intent.ts";
import type { Plan } from "../cluster/plan/plan.ts";
import { errorMessage } from "../platform/errors.ts";
import { isLinux } from "../platform/system.ts";
import { lookAhead, withFlagNames } from "./cluster/up/dry-run.ts";
import { clusterFlags, locateCluster, selectedCluster } from "./model/find-cluster.ts";
import { command, optionalText, UsageError } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";
import { planOfService } from "./service/install.ts";

/** The request of a start without flags. */
async function requestOf(dir: DataDir): Promise<StartRequest> {
  const stored = dir.read();
  if (stored?.worker) return (await joinRequestOf({ dir, nodeOptions: {} })).request;
  if (!stored?.hasSeparateComponents) return { role: "cluster", settings: {} };
  const controlPlaneOnly = !existsSync(dir.file("node"));
  const { allowUnenforcedLimits } = stored;
  return { role: "components", settings: { controlPlaneOnly, allowUnenforcedLimits } };
}

function isAnotherUsers(dir: DataDir): boolean {
  const stored = storedCluster(dir);
  if (isRoot()) return stored?.rootless !== undefined;
  if (stored) return runsAsRoot(stored) && !stored.hasSeparateComponents;
  return existsSync(dir.path) && !existsSync(`${dir.path}/.`);
}

/** What takes the flags of a remedy, which this command does not. */
function starterOf(dir: DataDir, isService: boolean): string | undefined {
  const stored = storedCluster(dir);
  if (stored?.hasSeparateComponents) return "the kubelet";
  if (!stored || !isService) return stored && startRemedy(dir);
  return `'${commandLine(["install", stored.worker ? "join" : "up"], sudoUser() !== undefined)}'`;
}

/** What this user can tell about the next start in a directory. */
async function nextStart(dir: DataDir): Promise<{ findings: Finding[]; plan?: Plan }> {
  if (isAnotherUsers(dir)) {
    const fix = isRoot() ? undefined : remedyLine("doctor", dir);
    return { findings: [about(START, warning("not checked, because another user runs it", fix))] };
  }
  try {
    const ofService = isRoot() ? await planOfService(dir) : undefined;
    const plan = ofService ?? (await lookAhead(dir, await requestOf(dir)));
    const starter = starterOf(dir, ofService !== undefined);
    const findings = visible(plan.findings.filter((each) => !isSummary(each))).map((each) =>
      starter && isFixedByFlags(each) ? { ...each, remedy: `pass the flags to ${starter}` } : each,
    );
    return { findings: findings.map(withFlagNames), plan };
  } catch (error) {
    const text = error instanceof UsageError ? templateOf(error) : errorMessage(error);
    return { findings: [withFlagNames(about(START, missing(text)))] };
  }
}

/** For a cluster whose plan has not probed the machine. What a node lacks does not concern it. */
async function nodeAdvice(dir: DataDir): Promise<Finding[]> {
  const needs = { runtime: "embedded", dualStack: false, hasOwnCni: false } as const;
  return applyRules(nodeRules, await gatherNodeFacts(dir, needs)).map((row) =>
    isError(row) ? { ...row, severity: "warning" } : row,
  );
}

/** One row for each further cluster, service and worker, or its refusals. */
async function otherClusters(selected: DataDir): Promise<Finding[]> {
  const rows: Finding[] = [];
  for (const { path, state, name } of knownClusters()) {
    if (path === selected.path || ["missing", "orphaned", "deleting"].includes(state)) continue;
    const dir = new DataDir(path);
    setTargetCluster(dir);
    const { findings, plan } = await nextStart(dir);
    const shown = plan ? findings.filter(isError) : findings;
    const title = clusterTitle({ path, name });
    for (const row of shown.length > 0 ? shown : [about(START, ok("can start"))])
      rows.push({ ...row, subject: "other cluster", message: `${title}: ${row.message}` });
  }
  return rows;
}

function verdictOf(own: readonly Finding[], others: readonly Finding[]): string {
  if (own.some(isDiskFull)) return "The disk is full: a cluster can't run pods here.";
  if (own.some(isError)) return "A cluster can't start here yet.";
  if (others.some(isError)) return "Another cluster of this machine can't start yet.";
  return own.some(({ code }) => code === "RoutingConflict" || code === "FirewallConflict")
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
const isDiskFull = ({ code }: Finding): boolean =>
  code === "DiskFull" || code === "InodesExhausted";

/** Here, a problem is an error only if it prevents a start, or any work after it. */
const asRow = (found: Problem): Finding => ({
  ...found,
  subject: "cluster",
  severity: preventsStart(found) || isDiskFull(found) ? "error" : "warning",
  message: `${found.code}: ${found.message}`,
});

function isReadable(dir: DataDir): boolean {
  try {
    dir.read();
    return true;
  } catch {
    return false;
  }
}

const firewallCodes = ["FirewallConflict", "PortBlocked", "PortWillClose"];

/** The plan for one cluster, the advice for the machine, and the cluster's problems. */
async function examine(dir: DataDir): Promise<{ findings: Finding[]; plan?: Plan | undefined }> {
  const { findings, plan } =
    isLinux || storedCluster(dir) ? await nextStart(dir) : { findings: [] };
  // `nextStart` has reported a record that cannot be read.
  if (!isReadable(dir)) return { findings };
  const networks = isLinux ? (dir.read() ?? plan?.spec) : undefined;
  // What refuses the start, such as a file in place of a directory, can also break these.
  const unlessRefused = (error: unknown): Problem[] => {
    if (findings.some(isError)) return [];
    throw error;
  };
  const problems = withoutDuplicates([
    ...(await clusterProblems(dir).catch(unlessRefused)),
    ...(networks ? await conflictProblems(networks).catch(unlessRefused) : []),
    ...(networks ? await blockedPortProblems(networks).catch(unlessRefused) : []),
  ]);
  const has = (code: string): boolean => problems.some((each) => each.code === code);
  const isProbed = findings.some(({ code }) => code === "Overlayfs");
  const advice = isLinux
    ? [...(isProbed ? [] : await nodeAdvice(dir)), ...evaluate(await gatherFacts(dir))]
    : [
        about(
          "system",
          missing("a node needs Linux; the control plane does not", NEEDS_LINUX_HINT),
        ),
      ];
  const rows = [
    ...(isRoot() ? [about("root", ok("this user is root"))] : []),
    ...findings.filter(({ code }) => !has(code)),
    // That row is only about the chains that a cluster opens.
    ...advice.map((row) =>
      row.code === "Firewall" && row.severity === "ok" && firewallCodes.some(has)
        ? { ...row, ...warning("needs attention, as shown below") }
        : row,
    ),
    ...problems.map(asRow),
  ];
  return { findings: rows, plan };
}

const states = { ok: "ok", note: "warning", warning: "warning", error: "missing" } as const;

/** A row of the JSON output. */
const asCheck = ({ subject, severity, code, message, remedy }: Finding): object => ({
  name: subject,
  state: states[severity],
  code,
  message,
  fix: remedy,
});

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
    const { findings: own, plan } = await examine(dir);
    const isChosen = values.name ?? values["data-dir"] ?? (process.env.KUBUN_CLUSTER || undefined);
    const others = isChosen === undefined ? await otherClusters(dir) : [];
    const all = [...own, ...others];
    const ready = !all.some(isError);
    const { changes = [], actions = [] } = plan ?? {};
    process.stdout.write(
      values.output === "json"
        ? `${JSON.stringify({ ready, checks: all.map(asCheck), changes, actions }, null, 2)}\n`
        : `${renderTable(all)}\n${verdictOf(own, others)}\n`,
    );
    return ready ? 0 : 1;
  },
});
