// `kubun doctor`: checks whether this machine can run a cluster, and suggests fixes.

import { evaluate } from "../../cluster/doctor/checks.ts";
import { type Facts, gatherFacts } from "../../cluster/doctor/facts.ts";
import { type Check, canStart, renderChecks } from "../../cluster/doctor/finding.ts";
import { conflictProblems } from "../../cluster/health/conflicts.ts";
import {
  checkDataDirFiles,
  checkRunningCluster,
  notResponding,
} from "../../cluster/health/examine.ts";
import { withoutDuplicates } from "../../cluster/health/report.ts";
import { type DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import { NEEDS_LINUX_HINT } from "../../cluster/model/needs-linux.ts";
import { type Problem, preventsStart } from "../../cluster/model/problems.ts";
import { isLinux } from "../../platform/system.ts";
import { clusterFlags, locateCluster, selectedCluster } from "../model/find-cluster.ts";
import { command, optionalText } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";

function verdictOf(checks: readonly Check[]): string {
  if (!canStart(checks)) return "A cluster can't start here yet.";
  return checks.some(({ code }) => code?.endsWith("Conflict"))
    ? "A cluster can start here, but its pods may be cut off until the conflict is fixed."
    : "A cluster can start here.";
}

const render = (checks: readonly Check[]): string =>
  `${renderChecks(checks)}\n${verdictOf(checks)}\n`;

async function clusterProblems(dir: DataDir): Promise<Problem[]> {
  const cluster = dir.read();
  if (!isRunning(cluster)) return cluster ? checkDataDirFiles(dir, cluster) : [];
  return (
    (await checkRunningCluster(dir, cluster))?.problems ?? [
      notResponding(cluster),
      ...checkDataDirFiles(dir, cluster),
    ]
  );
}

async function conflicts(dir: DataDir, { networks }: Facts): Promise<Problem[]> {
  if ("error" in networks) return [];
  return conflictProblems(dir.read() ?? networks);
}

/**
 * Converts a cluster's problem to a check. Its state is "missing" only if the problem prevents a
 * start.
 */
const asCheck = (found: Problem): Check => ({
  name: "cluster",
  state: preventsStart(found) ? "missing" : "warning",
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

export default command({
  name: "doctor",
  summary: "Checks whether this machine can run a cluster, and shows how to fix problems",
  examples: [
    ["kubun doctor", "Check this machine; most checks need sudo"],
    [
      "kubun doctor -o json",
      "Print the results as JSON; the exit code is 1 if no cluster can start",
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
    const { dir } = await locateCluster(values).catch(() => selectedCluster(values));
    const facts = isLinux ? await gatherFacts(dir) : undefined;
    const problems = [
      ...(await clusterProblems(dir)),
      ...(facts ? await conflicts(dir, facts) : []),
    ];
    // The row for the firewall judges only the chains that a cluster opens.
    const isContradicted = ({ name, state }: Check): boolean =>
      name === "firewall" && state === "ok" && problems.some((p) => p.code === "FirewallConflict");
    const checks = [
      ...(facts ? evaluate(facts) : [notLinux]).map(
        (check): Check =>
          isContradicted(check)
            ? { ...check, state: "warning", message: "has a conflicting rule, shown below" }
            : check,
      ),
      ...withoutDuplicates(problems).map(asCheck),
    ];
    const ready = canStart(checks);
    process.stdout.write(
      values.output === "json" ? `${JSON.stringify({ ready, checks }, null, 2)}\n` : render(checks),
    );
    return ready ? 0 : 1;
  },
});
