// `kubun flows`: shows the connections that pods made, and the network policies' verdicts.
import { setTimeout as sleep } from "node:timers/promises";
import { encodeYaml } from "../../api/codec/yaml.ts";
import { flowLogWarnings } from "../../client/flow-text.ts";
import {
  Code,
  ListFlowsRequest_Filter as Filter,
  type ListFlowsResponse,
  RpcError,
  servicesOf,
} from "../../client/services.ts";
import { printAll } from "../../platform/output.ts";
import { formatColumns } from "../../platform/text-table.ts";
import { userConfig, userKubeconfig } from "../model/api-config.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { bool, choice, command, integer, optionalText, UsageError } from "../model/flags.ts";
import { exitWhenStdoutCloses } from "../model/reader.ts";
import { output } from "../model/shared-flags.ts";
import { localTime, timeFlag } from "../model/time.ts";
import { flowAsJson, flowAsRow, headings } from "./flows/output.ts";
import { suggestPolicies } from "./flows/suggest.ts";

/** The request timeout and the polling interval of --follow, in milliseconds. */
const TIMEOUT = 60_000;
const FOLLOW_PERIOD = 1_000;

const filters = {
  all: Filter.FILTER_UNSPECIFIED,
  allowed: Filter.ALLOWED,
  denied: Filter.DENIED,
  staged: Filter.STAGED,
};

type ListFlows = (cursors?: Record<string, bigint>) => Promise<ListFlowsResponse>;

const note = (line: string) => process.stderr.write(`${line}\n`);

function recordingSince({ nodes }: ListFlowsResponse): string {
  const started = Math.max(...nodes.map((node) => Number(node.started)));
  return `Recording since ${localTime(started)}, until an hour after the last request for flows.`;
}

function suggest(response: ListFlowsResponse, namespace: string, isJson: boolean): void {
  const { policies, warnings } = suggestPolicies(response.flows, namespace);
  if (policies.length === 1)
    throw new Error(
      `no allowed flows were recorded in namespace ${namespace}; run its workloads, then repeat this command`,
    );
  for (const warning of warnings) note(`Warning: ${warning}`);
  const list = { apiVersion: "v1", kind: "List", items: policies };
  process.stdout.write(
    isJson
      ? `${JSON.stringify(list, null, 2)}\n`
      : policies.map((policy) => encodeYaml(policy)).join("---\n"),
  );
}

/** Yields a flow's line again whenever it has new connections. */
async function* follow(
  fetchFlows: ListFlows,
  first: ListFlowsResponse,
  isJson: boolean,
): AsyncGenerator<string> {
  const cursors: Record<string, bigint> = {};
  let reported = flowLogWarnings(first.nodes);
  let widths: number[] = [];
  for (let response = first; ; response = await fetchFlows(cursors)) {
    const flows = response.flows.toReversed();
    const rows = [
      ...(widths.length === 0 && flows.length > 0 ? [headings] : []),
      ...flows.map(flowAsRow),
    ];
    for (const row of rows) widths = row.map((cell, i) => Math.max(widths[i] ?? 0, cell.length));
    const padded = (row: string[]) => row.map((cell, i) => cell.padEnd(widths[i]! + 3)).join("");
    for (const line of isJson ? flows.map(flowAsJson) : rows.map(padded))
      yield `${line.trimEnd()}\n`;
    for (const { node, cursor, problem } of response.nodes) if (!problem) cursors[node] = cursor;
    const warnings = flowLogWarnings(response.nodes);
    for (const warning of warnings) if (!reported.includes(warning)) note(warning);
    reported = warnings;
    await sleep(FOLLOW_PERIOD);
  }
}

export default command({
  name: "flows",
  usage: "[POD|WORKLOAD|IP]",
  description:
    "Nodes start to record at the first request for flows, and stop an hour after the last.",
  examples: [
    ["kubun flows -f --verdict denied", "Watch denied connections"],
    ["kubun flows web -n shop --since 5m", "List the recent connections of the Deployment web"],
    [
      "kubun flows --suggest shop",
      "Print NetworkPolicies that allow only what was recorded in a namespace",
    ],
  ],
  flags: {
    ...clusterFlags,
    kubeconfig: userKubeconfig,
    namespace: {
      ...optionalText("NAME", "only flows from or to this namespace (default: all)"),
      short: "n",
    },
    port: integer("PORT", 0, "only flows to this port", [0, 65_535]),
    verdict: choice(
      ["all", "allowed", "denied", "staged"],
      "all",
      "only flows with this verdict; staged is one that staged policies would reverse",
    ),
    since: timeFlag(
      "leave out flows that were last seen earlier: a duration before now, or a time",
    ),
    follow: { ...bool(false, "keep printing flows as they get new connections"), short: "f" },
    suggest: optionalText(
      "NAMESPACE",
      "print the narrowest NetworkPolicies that allow the namespace's recorded flows",
    ),
    output,
  },
  maxArguments: 1,
  async run(o, [word = ""], given) {
    // Accept NAMESPACE/NAME, the form that this command prints.
    const [, namespace = o.namespace, name = word] = /^([^/]+)\/([^/]+)$/.exec(word) ?? [];
    const filterFlag = name
      ? "a name"
      : (["namespace", "port", "verdict", "follow"] as const)
          .map((f) => given.has(f) && `--${f}`)
          .find(Boolean);
    if (o.suggest === "") throw new UsageError("--suggest needs a namespace");
    if (o.suggest && filterFlag)
      throw new UsageError(
        `--suggest covers a whole namespace, and cannot be used with ${filterFlag}`,
      );
    const config = await userConfig(o.kubeconfig, o);
    using services = servicesOf(config);
    const since = BigInt(Math.max(0, o.since ?? 0));
    const request = {
      namespace: o.suggest ?? namespace,
      name,
      port: o.port,
      verdict: filters[o.verdict],
      since,
    };
    const fetchFlows: ListFlows = (cursors) =>
      services.flows
        .listFlows({ ...request, cursors }, { timeout: TIMEOUT })
        .catch((error: unknown) => {
          const isDown = error instanceof RpcError && error.code === Code.Unavailable;
          throw isDown
            ? new Error(`cannot read flows at ${config.server}: ${error.message}`)
            : error;
        });
    const response = await fetchFlows();
    for (const warning of flowLogWarnings(response.nodes)) note(warning);
    if (response.nodes.every((node) => node.problem))
      throw new Error("no node of the cluster can record flows");
    note(recordingSince(response));
    const isJson = o.output === "json";
    if (o.suggest) return suggest(response, o.suggest, isJson);
    if (o.follow) {
      exitWhenStdoutCloses();
      return void (await printAll(follow(fetchFlows, response, isJson)));
    }
    const flows = response.flows.toReversed();
    if (isJson) process.stdout.write(`[${flows.map(flowAsJson).join(",\n")}]\n`);
    else if (flows.length > 0)
      process.stdout.write(`${formatColumns([headings, ...flows.map(flowAsRow)])}\n`);
    else note("No flows found.");
  },
});
