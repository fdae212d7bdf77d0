// The text of `kubun status`. Its length does not grow with the cluster: the JSON output has every
// row.

import { runningKubunVersion } from "../../../cluster/health/version.ts";
import type { ClusterFile } from "../../../cluster/model/cluster-file.ts";
import { isError, type Problem } from "../../../cluster/model/problems.ts";
import { kubernetesVersionLabel } from "../../../cluster/model/title.ts";
import type {
  ClusterStatus,
  ComponentStatus,
  MemberStatus,
  NodeStatus,
} from "../../../cluster/processes/status-socket.ts";
import { rowTitle } from "../../../components/model/component-names.ts";
import { sum } from "../../../platform/sum.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { consoleLine } from "../../model/console-line.ts";
import { tableColumns } from "../../model/table-columns.ts";
import type { ApiStatus } from "./through-api.ts";

/**
 * Above this number, problems with the same code, or instances of the same component, are collapsed
 * into one entry with a count.
 */
const MAX_UNGROUPED = 3;
const MAX_NODE_ROWS = 5;

/** Errors come first. */
export function renderProblems(problems: readonly Problem[]): string {
  const sorted = problems.toSorted((a, b) => Number(isError(b)) - Number(isError(a)));
  const render = ({ severity, code, message, remedy }: Problem) =>
    `${severity} ${code}: ${message}\n  → ${remedy}\n`;
  // Components fail for unrelated reasons, so group ComponentUnhealthy problems by component name,
  // and other problems by code.
  const kindOf = ({ code, subject }: Problem) => (code === "ComponentUnhealthy" ? subject : code);
  return [...Map.groupBy(sorted, kindOf).values()]
    .map((similar) =>
      similar.length > MAX_UNGROUPED
        ? `${render(similar[0]!)}  and ${similar.length - 1} more like it; -o json lists them\n`
        : similar.map(render).join(""),
    )
    .join("");
}

function renderNotTested(gaps: readonly string[]): string {
  const lines = gaps.map((gap) => `not tested: ${gap}\n`);
  if (lines.length <= MAX_UNGROUPED) return lines.join("");
  return `${lines[0]}  and ${lines.length - 1} more; -o json lists them\n`;
}

/**
 * Maps each process's first row to its memory in MiB. Uses PSS instead of RSS if available, since
 * processes share most of Bun's pages.
 */
function memoryByRow(components: readonly ComponentStatus[]): Map<ComponentStatus, number> {
  const processes = Map.groupBy(
    components.filter(({ pid }) => pid > 0),
    ({ pid }) => pid,
  );
  return new Map(
    processes
      .values()
      .map(([first]) => [
        first!,
        Math.round((first!.proportionalMemory ?? first!.memory) / 2 ** 20),
      ]),
  );
}

/** The cause of an absence is long, and stands among the problems. */
function healthOf({ healthy, message, absence }: ComponentStatus): string {
  if (absence === "replaced" && !healthy) return "replaced, not ready";
  return absence ?? (healthy ? "ok" : message);
}

/** @param kubunVersion omitted from the rows, so that only external components show a version */
function componentTable(
  components: readonly ComponentStatus[],
  memory: Map<ComponentStatus, number>,
  kubunVersion: string | undefined,
): string {
  const kindOf = ({ name, healthy, absence }: ComponentStatus) => `${name} ${healthy} ${absence}`;
  const similar = Map.groupBy(components, kindOf);
  const rows = components.flatMap((c) => {
    const group = similar.get(kindOf(c))!;
    const isMerged = group.length > MAX_UNGROUPED;
    if (isMerged && c !== group[0]) return [];
    const sizes = (isMerged ? group : [c]).flatMap((each) => memory.get(each) ?? []);
    const [node, address, pid] = isMerged
      ? [`${group.length} nodes`]
      : [c.node, c.address, c.pid ? String(c.pid) : ""];
    const title = [rowTitle(c.name), c.version === kubunVersion ? "" : c.version].join(" ").trim();
    return [
      [
        title,
        node || "-",
        healthOf(c),
        address || "-",
        pid || "-",
        sizes.length > 0 ? `${sum(sizes)} MiB` : "",
      ],
    ];
  });
  return formatColumns([tableColumns.statusComponents, ...rows]);
}

const memberTable = (members: readonly MemberStatus[]): string =>
  formatColumns([
    tableColumns.statusControlPlanes,
    ...members.map((m) => [
      m.name,
      m.healthy ? "ok" : "unreachable",
      m.server || "-",
      m.etcd,
      m.etcdUrl || "-",
    ]),
  ]);

/**
 * In a long list, shows only the nodes that are not ready or that run containers, and summarizes
 * the others.
 */
function nodeTable(nodes: readonly NodeStatus[]): string {
  const rank = ({ ready, name }: NodeStatus) => (!ready ? 0 : /^simulated-\d+$/.test(name) ? 2 : 1);
  const sorted = nodes.toSorted((a, b) => rank(a) - rank(b));
  const count = nodes.length > MAX_NODE_ROWS ? MAX_NODE_ROWS - 2 : nodes.length;
  const statusOf = ({ ready }: NodeStatus) => (ready ? "Ready" : "NotReady");
  return formatColumns([
    tableColumns.statusNodes,
    ...sorted
      .slice(0, count)
      .map((n) => [n.name, statusOf(n), n.address, n.version, n.runtime, String(n.pods)]),
    ...[...Map.groupBy(sorted.slice(count), statusOf)].map(([status, rest]) => [
      ...[`${rest.length} more`, status, "", "", ""],
      String(sum(rest.map(({ pods }) => pods))),
    ]),
  ]);
}

export function renderStatus(s: ClusterStatus, cluster: ClusterFile): string {
  const memory = memoryByRow(s.components);
  const kubunVersion = runningKubunVersion(s.components);
  const title = `cluster ${cluster.name ? `${cluster.name} (${s.id})` : s.id}${s.server ? ` at ${s.server}` : ""}`;
  const state = s.starting ? "starting" : s.ready ? "ready" : "not ready";
  const usage = `${sum([...memory.values()])} MiB in ${memory.size} process${memory.size === 1 ? "" : "es"}`;
  const tables = [
    componentTable(s.components, memory, kubunVersion),
    ...(s.members ? [memberTable(s.members)] : []),
    ...(s.nodes.length > 0 ? [nodeTable(s.nodes)] : []),
  ];
  return [
    `${title}: ${state}\n`,
    renderProblems(s.problems ?? []),
    renderNotTested(s.notTested ?? []),
    `${kubernetesVersionLabel(cluster)}${kubunVersion ? ` on kubun ${kubunVersion}` : ""}, ${usage}\n`,
    consoleLine(cluster, s.server),
    ...tables.map((table) => `\n${table}\n`),
  ].join("");
}

function apiComponentTable(components: ApiStatus["components"]): string {
  const groups = Map.groupBy(components, ({ name, healthy }) => `${name} ${healthy}`);
  const rowOf = ({ name, node, healthy, message }: ApiStatus["components"][number]): string[] => [
    name,
    node || "-",
    healthy === null ? `unknown: ${message}` : healthy ? "ok" : "not healthy",
  ];
  const rows = [...groups.values()].flatMap((group) =>
    group.length > MAX_UNGROUPED
      ? [rowOf({ ...group[0]!, node: `${group.length} nodes` })]
      : group.map(rowOf),
  );
  return formatColumns([tableColumns.statusComponents.slice(0, 3), ...rows]);
}

export function renderApiStatus({ server, ready, components, nodes, problems }: ApiStatus): string {
  const isComplete = components.every(({ healthy }) => healthy !== null);
  const state =
    ready && !isComplete ? "no error in what can be seen" : ready ? "ready" : "not ready";
  const tables = [
    ...(components.length > 0 ? [apiComponentTable(components)] : []),
    ...(nodes.length > 0 ? [nodeTable(nodes)] : []),
  ];
  return [
    `cluster at ${server}: ${state}\n`,
    renderProblems(problems),
    ...tables.map((table) => `\n${table}\n`),
  ].join("");
}
