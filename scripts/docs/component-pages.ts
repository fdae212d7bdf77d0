// Generates the tables between the markers in docs/reference. Run it to update the pages.

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ProblemKind, problemKinds } from "../../src/cluster/model/problems.ts";
import { settingRows } from "../../src/cluster/model/spec.ts";
import { flagOf } from "../../src/cluster/spec/changes.ts";
import { specSchema } from "../../src/cmd/cluster/up/schema.ts";
import { commandGroups } from "../../src/cmd/table.ts";
import { displayName } from "../../src/components/model/component-names.ts";

const root = join(import.meta.dirname, "../..");
const DIRECTORY = "docs/reference/components";

/** Matches from "<!-- metrics of src/store -->" to "<!-- end -->". */
const PART = /<!-- metrics of (.+?) -->\n[\s\S]*?<!-- end -->/g;

const METRIC =
  /"([a-z]+(?:_[a-z0-9]+)+)",\s*(?:"(?:counter|gauge|histogram)",\s*)?"(?:\[ALPHA\] )?([A-Z][^"]* [^"]*)"/g;

const cell = (text: string) =>
  text.replaceAll("|", "\\|").replaceAll("<", "&lt;").replaceAll("\n", " ");

/** Expands the PREFIX constant that some files prepend to their metric names. */
function withPrefix(source: string): string {
  const prefix = /const PREFIX = "(\w+)"/.exec(source)?.[1];
  if (!prefix) return source;
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is looked for in a source
  const rows = source.includes("${PREFIX}_${name}")
    ? source.replaceAll(/\[\s*"([a-z]+_)/g, `["${prefix}_$1`)
    : source;
  return rows.replaceAll(/`\$\{PREFIX\}_(\w+)`/g, `"${prefix}_$1"`);
}

function metricsOf(paths: string): string {
  const found = new Map<string, string>();
  for (const path of paths.split(" ")) {
    const names = path.endsWith(".ts")
      ? [""]
      : readdirSync(join(root, path), { recursive: true, encoding: "utf8" });
    for (const file of names.map((name) => join(path, name))) {
      if (!file.endsWith(".ts") || /\.test\.ts$|testing/.test(file)) continue;
      const source = withPrefix(readFileSync(join(root, file), "utf8"));
      // A metric is a name, an optional type and a help text in one call or row.
      for (const [, metric, help] of source.matchAll(METRIC)) found.set(metric!, help!);
    }
  }
  const rows = [...found]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, help]) => `| \`${name}\` | ${cell(help)} |`);
  return ["| Metric | Description |", "| --- | --- |", ...rows].join("\n");
}

const SCHEMA = "docs/cluster-spec.schema.json";

function page(name: string, update: (before: string) => string): Page {
  const before = readFileSync(join(root, name), "utf8");
  return { file: join(root, name), before, after: update(before) };
}

/** Replaces the lines between "<!-- NAME -->" and "<!-- end -->". */
function withPart(text: string, name: string, lines: readonly string[]): string {
  const start = `<!-- ${name} -->`;
  const end = "<!-- end -->";
  return text.replace(new RegExp(`${start}.*?${end}`, "s"), () =>
    [start, ...lines, end].join("\n"),
  );
}

function commandsPage(): Page {
  const sections = commandGroups
    .filter(({ label }) => label)
    .flatMap(({ title, rows }) => [
      "",
      `## ${title}`,
      "",
      ...rows.map(({ name, summary }) => `- \`${displayName(name)}\`: ${summary}`),
    ]);
  return page("docs/reference/commands.md", (before) =>
    withPart(before, "commands", [...sections, ""]),
  );
}

/** What each problem's subject and detail stand for. */
const problemPlaceholders: Readonly<Record<keyof typeof problemKinds, readonly string[]>> = {
  NotResponding: ["PID"],
  ComponentUnhealthy: ["COMPONENT"],
  ComponentRemoved: ["COMPONENT"],
  DnsFailing: ["NAME"],
  UpstreamDnsFailing: [""],
  PodTrafficBlocked: ["NAME", "TARGET"],
  PodTrafficFailing: ["NAME", "TARGET"],
  RoutingConflict: [
    "COMMAND",
    "another program's routing rule or route takes the cluster's addresses",
  ],
  FirewallConflict: ["NODE", "RULE"],
  NotTested: ["the pod network of a node"],
  AdmissionFailing: ["a webhook or an invalid admission policy"],
  WebhookFailing: ["webhook NAME"],
  ApiServiceUnavailable: ["NAME"],
  EditIgnored: [
    "",
    "an edit of the Corefile, of a Calico policy or of a kind node's manifest has no effect",
  ],
  TierMissing: ["", "POLICIES"],
  UplinkStopped: ["PID", "slirp4netns or pasta"],
  PodStartFailing: ["NAME", "a container or a volume"],
  Restarting: ["PID"],
  NamespacesLost: ["PID"],
  OtherKubunVersion: ["the cluster or its port forwarder", "VERSION"],
  CrashLoop: ["PROCESS"],
  QuorumLost: ["N"],
  ControlPlaneDown: ["NAME"],
  Superseded: ["URL"],
  UpgradeIncomplete: ["MACHINES", "VERSION"],
  TwoEtcdMembers: ["NAMES"],
  JoinIncomplete: ["NAME"],
  KubeconfigUnusable: ["FILE"],
  KubeconfigMissing: ["FILE", "does not exist or cannot be read"],
  CertificateExpiring: ["FILE", "DATE"],
  CertificateExpired: ["FILE", "DATE"],
  CAExpiring: ["FILE", "DATE"],
  CAExpired: ["FILE", "DATE"],
  RotationUnfinished: ["TIME"],
  CADamaged: ["DIR"],
  ServiceAccountKeyDamaged: ["DIR"],
  StoreLogMissing: ["DIR"],
  StoreDamaged: ["DIR"],
  RestrictionNotEnforced: ["a setting asks for a restriction that kubun does not enforce"],
  NetworkPoliciesNotEnforced: [
    "network policies are not enforced on node NAME, where kube-proxy runs in userspace mode",
  ],
  BackupFailing: ["TARGET"],
  DiskNearlyFull: ["DIR", "SIZE"],
  DiskFull: ["DIR", "SIZE"],
  InodesLow: ["DIR", "N"],
  InodesExhausted: ["DIR", "N"],
  NodeNotReady: ["NAME"],
  PodNetworkDown: ["NAME"],
  PodNetworkFailing: ["NAME"],
  ApiServerUnreachable: ["https://HOST:6443"],
  NodeCannotStartPods: ["NAME"],
  PodSandboxFailing: ["NAME", "a pod"],
  NodeFull: ["NAME", "N"],
  AllNodesCordoned: ["NAME"],
};

/** A message as Markdown, with its commands and URLs as code. */
function asSentence(message: string): string {
  const named = message.replaceAll("'kubun up ", "'kubun up --name NAME ");
  const text = named.replace(/'(kubun [^']*)'|(?<= )(--[a-z-]+|https:\S+)/g, "`$1$2`");
  return /^(etcd|\w+\.\w)/.test(text) ? text : text[0]!.toUpperCase() + text.slice(1);
}

function problemsPage(): Page {
  const rows = Object.keys(problemKinds).map((name) => {
    const code = name as keyof typeof problemKinds;
    const { severity, message, remedy } = problemKinds[code] as ProblemKind;
    const [subject = "", detail = "REASON"] = problemPlaceholders[code];
    const effect = "preventsStart" in problemKinds[code] ? ", prevents a start" : "";
    const cells = [message(subject, detail), remedy(subject)].map(asSentence);
    return `| \`${code}\` | ${severity}${effect} | ${cells.join(" | ")} |`;
  });
  const header = ["| Code | Severity | Meaning | Remedy |", "| --- | --- | --- | --- |"];
  return page("docs/reference/health.md", (before) =>
    withPart(before, "problems", [...header, ...rows]),
  );
}

/** The schema of a ClusterSpec, and the table of its fields in docs/reference/cluster-spec.md. */
function specPages(): Page[] {
  const rows = settingRows
    .map(([key, row]) => ({ ...row, flag: flagOf(key) }))
    .toSorted((a, b) => a.field.localeCompare(b.field))
    .map(
      ({ field, flag, hidden, change }) =>
        `| \`${field}\` | ${hidden ? "" : `\`--${flag}\``} | ${change === "restart" ? "default" : "kept"} |`,
    );
  const table = ["| Field | Flag | If the file leaves it out |", "| --- | --- | --- |", ...rows];
  return [
    page(SCHEMA, () => `${JSON.stringify(specSchema(), null, 2)}\n`),
    page("docs/reference/cluster-spec.md", (before) => withPart(before, "fields", table)),
  ];
}

interface Page {
  file: string;
  before: string;
  after: string;
}

/** Returns each page's current and regenerated text. */
export function upToDate(): Page[] {
  const withMetrics = (text: string): string =>
    text.replace(
      PART,
      (_, paths: string) => `<!-- metrics of ${paths} -->\n${metricsOf(paths)}\n<!-- end -->`,
    );
  const pages = readdirSync(join(root, DIRECTORY))
    .filter((name) => name.endsWith(".md"))
    .map((name) => page(join(DIRECTORY, name), withMetrics));
  return [...pages, ...specPages(), commandsPage(), problemsPage()];
}

if (import.meta.main) for (const { file, after } of upToDate()) writeFileSync(file, after);
