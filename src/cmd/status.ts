// `kubun status`: what runs, how it is, and where it can be reached.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { examineFiles, examineRunning } from "../cluster/health/examine.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { rowTitle } from "../cluster/model/component-names.ts";
import { isRunning } from "../cluster/model/data-dir.ts";
import { type Problem, preventsStart, problem } from "../cluster/model/problems.ts";
import { remedy, startRemedy } from "../cluster/model/remedy.ts";
import type { ClusterStatus, ComponentStatus } from "../cluster/processes/status-socket.ts";
import { isRestarting, restartProblems } from "../cluster/processes/supervisor.ts";
import { columns } from "../platform/text-table.ts";
import { consoleLine } from "./model/console-line.ts";
import { clusterFlags, locateCluster, whyMissing } from "./model/find-cluster.ts";
import { command } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";

const mib = (bytes: number) => `${(bytes / 1024 / 1024).toFixed(0)} MiB`;
/** The processes share most of Bun's pages, so a sum of resident sizes would be far too high. */
const memoryOf = (c: ComponentStatus): number => c.proportionalMemory ?? c.memory;

function render(s: ClusterStatus, cluster: ClusterFile): string {
  const { name } = cluster;
  const components = [
    ["COMPONENT", "NODE", "HEALTH", "VERSION", "ADDRESS", "PID", "MEMORY"],
    ...s.components.map((c) => [
      rowTitle(c.name),
      c.node || "-",
      c.healthy ? "ok" : c.message,
      c.version || "-",
      c.address || "-",
      c.pid ? String(c.pid) : "-",
      c.pid ? mib(memoryOf(c)) : "-",
    ]),
  ];
  const nodes = [
    ["NODE", "STATUS", "ADDRESS", "VERSION", "RUNTIME", "PODS"],
    ...s.nodes.map((n) => [n.name, n.ready ? "Ready" : "NotReady", n.address, n.version, n.runtime, String(n.pods)]),
  ];
  const members = [
    ["CONTROL PLANE", "HEALTH", "API SERVER", "ETCD ROLE", "ETCD"],
    ...(s.members ?? []).map((m) => [m.name, m.healthy ? "ok" : "unreachable", m.server || "-", m.etcd, m.etcdUrl || "-"]),
  ];
  const processes = new Map(s.components.filter((c) => c.pid > 0).map((c) => [c.pid, memoryOf(c)]));
  const total = [...processes.values()].reduce((a, b) => a + b, 0);
  return `cluster ${name ? `${name} (${s.id})` : s.id}${s.server ? ` at ${s.server}` : ""}: ${s.starting ? "starting" : s.ready ? "ready" : "not ready"}, ${mib(total)} in ${processes.size} process${processes.size === 1 ? "" : "es"}\n${consoleLine(cluster, s.server)}\n${columns(components)}\n${s.members ? `\n${columns(members)}\n` : ""}${s.nodes.length ? `\n${columns(nodes)}\n` : ""}`;
}

const renderProblems = (problems: readonly Problem[]): string =>
  problems.map(({ severity, code, message, remedy }) => `${severity} ${code}: ${message}\n  → ${remedy}\n`).join("");

const json = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;

export default command({
  name: "status",
  summary: "Shows the health of a cluster's components and nodes",
  examples: [
    ["kubun status", "Show the cluster's health; the exit code is 1 if it is not ready"],
    ["kubun status -o json", "Print the same as JSON"],
  ],
  flags: {
    ...clusterFlags,
    output,
  },
  async run(values) {
    const located = await locateCluster(values);
    const { dir } = located;
    const cluster = located.orphan ? undefined : dir.read();
    const unavailable = (message: string, problems: readonly Problem[]): number => {
      if (values.output === "json") process.stdout.write(json({ ready: false, message, components: [], nodes: [], problems }));
      else process.stderr.write(`${message}\n${renderProblems(problems)}`);
      return 1;
    };
    if (!cluster) return unavailable(whyMissing(located), []);
    if (!isRunning(cluster) && isRestarting(cluster))
      return unavailable(`the cluster in ${dir.path} is not ready`, [
        problem("Restarting", String(cluster.pid)),
        ...restartProblems(cluster),
        ...examineFiles(dir, cluster),
      ]);
    if (!isRunning(cluster)) {
      const problems = examineFiles(dir, cluster);
      const advice = problems.some(preventsStart) ? "" : `; ${startRemedy()} starts it`;
      return unavailable(`the cluster in ${dir.path} is not running${advice}`, problems);
    }
    if (cluster.path !== undefined && !existsSync(join(cluster.path, "cluster.json")))
      return unavailable(`${cluster.path} was moved while its cluster was running: run ${remedy("down")} and ${startRemedy()}`, []);
    const status = await examineRunning(dir, cluster);
    if (!status)
      return unavailable(`the cluster in ${dir.path} is not ready`, [
        problem("NotResponding", String(cluster.pid)),
        ...examineFiles(dir, cluster),
      ]);
    const problems = status.problems.length > 0 ? `\n${renderProblems(status.problems)}` : "";
    process.stdout.write(values.output === "json" ? json({ name: cluster.name, ...status }) : render(status, cluster) + problems);
    return status.ready ? 0 : 1;
  },
});
