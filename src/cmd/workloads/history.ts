// `kubun history`: what changed, when, and who changed it.
import type { RestConfig } from "../../client/http.ts";
import {
  type Change,
  type Gap,
  type ListChangesRequest,
  servicesOf,
} from "../../client/services.ts";
import { unescapedOutput } from "../../platform/output.ts";
import { userConfig, userKubeconfig } from "../model/api-config.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { bool, command, integer, optionalText } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";
import { timeFlag } from "../model/time.ts";
import { changesAsDiffs, changesAsJson, changesAsTable, describeGap } from "./history/output.ts";
import { parseObjectArgs, TIMEOUT, toHistoryError } from "./history/request.ts";

/** How many changes are shown if neither an object nor a time narrows them. */
const DEFAULT_LIMIT = 50;

type HistoryQuery = Pick<
  ListChangesRequest,
  "resource" | "namespace" | "name" | "since" | "withObjects" | "showSecrets"
>;

interface HistoryResult {
  /** The changes, oldest first. */
  changes: Change[];
  gaps: Gap[];
  hasMore: boolean;
}

async function fetchChanges(
  config: RestConfig,
  query: HistoryQuery,
  limit: number,
): Promise<HistoryResult> {
  using services = servicesOf(config);
  const [changes, gaps]: [Change[], Gap[]] = [[], []];
  let next = "";
  do {
    const left = limit && limit - changes.length;
    const page = await services.history.listChanges(
      { ...query, limit: left, continue: next },
      { timeout: TIMEOUT },
    );
    changes.push(...page.changes);
    gaps.push(...page.gaps);
    next = page.continue;
  } while (next !== "" && (limit === 0 || changes.length < limit));
  const shown = limit === 0 ? changes : changes.slice(0, limit);
  return {
    changes: shown.toReversed(),
    gaps: gaps.reverse(),
    hasMore: next !== "" || shown.length < changes.length,
  };
}

export default command({
  name: "history",
  usage: "[KIND[/NAME]]",
  description:
    "One object's changes are shown as diffs, and others as a table. Events and Leases have no history.",
  examples: [
    [
      "kubun history deployment/web -n shop",
      "Show each change of a Deployment, also after it was deleted",
    ],
    ["kubun history --since 10m", "List what changed in the cluster in the last ten minutes"],
    [
      "kubun history configmaps --since 14:30 --diff",
      "Show how ConfigMaps have changed since a time today",
    ],
  ],
  flags: {
    ...clusterFlags,
    kubeconfig: userKubeconfig,
    namespace: {
      ...optionalText(
        "NAME",
        "namespace (default: that of the context for one object, otherwise all)",
      ),
      short: "n",
    },
    since: timeFlag("leave out earlier changes: a duration before now, or a time"),
    limit: integer(
      "N",
      0,
      `show only the newest N changes (default: all, or ${DEFAULT_LIMIT} without a name and without --since)`,
      [0, 1e9],
    ),
    diff: bool(false, "show diffs instead of a table"),
    "show-secrets": bool(false, "show the values of Secrets"),
    output,
  },
  maxArguments: 2,
  async run(values, args, given) {
    const { resource, name } = parseObjectArgs(args);
    const config = await userConfig(values.kubeconfig, values);
    const query: HistoryQuery = {
      resource,
      name,
      namespace: values.namespace ?? (name ? config.namespace || "default" : ""),
      since: BigInt(Math.max(0, values.since ?? 0)),
      withObjects: given.has("diff") ? values.diff : name !== "",
      showSecrets: values["show-secrets"],
    };
    const limit =
      given.has("limit") || name || values.since !== undefined ? values.limit : DEFAULT_LIMIT;
    const { changes, gaps, hasMore } = await fetchChanges(config, query, limit).catch(
      (error: unknown) => {
        throw toHistoryError(error, "read", config.server);
      },
    );
    const notes = gaps.map(describeGap);
    if (hasMore) notes.push(`Only the newest ${limit} changes are shown; --limit 0 shows all.`);
    if (changes.length === 0)
      notes.push(`No changes found${name ? ` for ${resource}/${name}` : ""}.`);
    for (const note of notes) process.stderr.write(`${note}\n`);
    if (values.output === "json") process.stdout.write(changesAsJson(changes));
    else if (changes.length > 0)
      process.stdout.write(
        query.withObjects
          ? unescapedOutput(changesAsDiffs(changes, process.stdout.isTTY && !process.env.NO_COLOR))
          : changesAsTable(changes),
      );
  },
});
