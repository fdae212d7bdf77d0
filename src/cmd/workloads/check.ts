// `kubun check`: installs, upgrades, drains and uninstalls an input on temporary clusters.
import { appendFileSync, existsSync } from "node:fs";
import { constants } from "node:os";
import { dirname, relative, resolve } from "node:path";
import type { InputError } from "../../check/model/manifest.ts";
import type { CheckReport } from "../../check/model/report.ts";
import { type CheckRequest, selectVersions } from "../../check/model/request.ts";
import { formatJson, formatText, withoutWorkflowCommands } from "../../check/report/format.ts";
import {
  formatAnnotations,
  formatFailureAnnotation,
  formatSummary,
} from "../../check/report/github.ts";
import { singleLine, unescapedOutput } from "../../platform/output.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { describeFailure } from "../model/failure.ts";
import { bool, command, type Flag, list, optionalText, text, UsageError } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";

/** Keeps large CRDs on the main thread, where no other client waits for it. */
const OFFLOAD_THRESHOLD_FACTOR = 10;

const versionList = list(
  "LIST",
  [],
  'Kubernetes versions, such as "1.36,1.37", or "all" (default: 1.36 to 1.38)',
);

const versionsFlag: Flag<readonly string[]> = {
  ...versionList,
  parse: (value) => selectVersions(value.split(",")),
};

/** Helm parses the value, in which a comma can be escaped or quoted. */
const helmFlag = (placeholder: string, help: string): Flag<readonly string[]> => ({
  ...list(placeholder, [], `${help}, as with Helm; may be repeated`),
  parse: (value) => [value],
});

const setFlags = {
  set: helmFlag("KEY=VALUE", "set values"),
  "set-string": helmFlag("KEY=VALUE", "set strings"),
  "set-json": helmFlag("KEY=JSON", "set values from JSON"),
  "set-file": helmFlag("KEY=FILE", "set values from files"),
  "set-literal": helmFlag("KEY=VALUE", "set one string without escapes"),
};

const isOnGitHub = (): boolean => process.env.GITHUB_ACTIONS === "true";

const inWorkspace = (file: string): string =>
  relative(process.env.GITHUB_WORKSPACE ?? ".", resolve(file));

/** Replaces the line of progress on a terminal. */
function showProgress(line: string): void {
  const { isTTY, columns } = process.stderr;
  // A line that wraps could not be replaced.
  if (isTTY)
    process.stderr.write(
      unescapedOutput(`\r\x1b[K${singleLine(line).slice(0, (columns || 80) - 1)}`),
    );
}

function print(report: CheckReport, format: "text" | "json"): void {
  process.stdout.write(format === "json" ? formatJson(report) : formatText(report));
  if (!isOnGitHub()) return;
  const annotations = formatAnnotations(report, inWorkspace);
  // The runner reads both streams, and JSON must stay alone in its own.
  (format === "json" ? process.stderr : process.stdout).write(annotations);
  const summary = process.env.GITHUB_STEP_SUMMARY;
  if (summary && existsSync(dirname(summary))) appendFileSync(summary, formatSummary(report));
}

async function check(request: CheckRequest, signal: AbortSignal): Promise<CheckReport> {
  showProgress("… starting");
  try {
    const { scaleOffloadThresholds } = await import("../../apiserver/offload/weight.ts");
    scaleOffloadThresholds(OFFLOAD_THRESHOLD_FACTOR);
    const { checkInProcess } = await import("../../library/check-cluster.ts");
    return await checkInProcess(request, {
      signal,
      onProgress: (text) => showProgress(`… ${text}`),
    });
  } finally {
    showProgress("");
  }
}

export default command({
  name: "check",
  usage: "PATH...",
  description: `PATH is a chart, a kustomization, a file, a directory of charts or manifests, or - for standard input.
The check runs on temporary clusters with simulated nodes, and needs no root, images or network.
Unless you pass values for a chart, it also tries generated ones; "generate: false" in
.kubun-check.yaml turns that off.
It exits with 1 if it finds errors, and with 2 if it could not check.`,
  examples: [
    ["kubun check ./chart --base main", "Check a chart, and the upgrade from its version on main"],
    ["kubun check . --base main", "Check the charts of a repository that changed since main"],
    [
      "kubun check ./chart -f production.yaml --with policies/",
      "Use a values file, under your policies",
    ],
    [
      "kubun check manifests/ --kubernetes-version all -o json",
      "Check every version, for a script",
    ],
  ],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: {
    base: optionalText("REVISION", "Git revision or path to upgrade from"),
    values: { ...list("FILE", [], "values file of the chart; may be repeated"), short: "f" },
    ...setFlags,
    "release-name": optionalText(
      "NAME",
      "name of the release (default: the chart's name, and one other)",
    ),
    with: list("PATH", [], "CRDs, policies, quotas or nodes to install first; may be repeated"),
    namespace: {
      ...text("NAME", "default", "namespace of the release, and of objects without one"),
      short: "n",
    },
    "kubernetes-version": versionsFlag,
    strict: bool(false, "also fail on warnings and assumptions"),
    output,
  },
  async run(flags, paths) {
    if (paths.length === 0)
      throw new UsageError("name a chart, a kustomization or manifests: kubun check PATH");
    const interrupt = new AbortController();
    try {
      const request = {
        paths,
        stdin: [...paths, ...flags.with, ...flags.values].includes("-")
          ? readTextFile(0)
          : undefined,
        base: flags.base,
        values: flags.values,
        overrides: (Object.keys(setFlags) as (keyof typeof setFlags)[]).flatMap((name) =>
          flags[name].map((value) => `--${name}=${value}`),
        ),
        releaseName: flags["release-name"],
        strict: flags.strict,
        with: flags.with,
        namespace: flags.namespace,
        versions: selectVersions(flags["kubernetes-version"]),
        cwd: process.cwd(),
        env: process.env,
      };
      for (const signal of ["SIGINT", "SIGTERM"] as const)
        process.once(signal, () => interrupt.abort(128 + constants.signals[signal]));
      const report = await check(request, interrupt.signal);
      print(report, flags.output);
      if (report.ok) return 0;
      return report.findings.some(({ severity }) => severity === "error") ? 1 : 2;
    } catch (error) {
      if (interrupt.signal.aborted) return interrupt.signal.reason as number;
      process.stderr.write(withoutWorkflowCommands(describeFailure(error).text));
      const { message, place } = error as InputError;
      if (isOnGitHub())
        process.stderr.write(formatFailureAnnotation({ message, ...place }, inWorkspace));
      return 2;
    }
  },
});
