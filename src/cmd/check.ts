// `kubun check`: installs, upgrades, drains and uninstalls an input on temporary clusters.
import { constants } from "node:os";
import { relative, resolve } from "node:path";
import type { CheckReport } from "../check/model/report.ts";
import { type CheckRequest, selectVersions } from "../check/model/request.ts";
import {
  formatAnnotations,
  formatJson,
  formatText,
  withoutWorkflowCommands,
} from "../check/report/format.ts";
import { unescapedOutput } from "../platform/output.ts";
import { readTextFile } from "../platform/text-file.ts";
import { describeFailure } from "./model/failure.ts";
import { command, type Flag, list, optionalText, text, UsageError } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";

const versionList = list(
  "LIST",
  [],
  'Kubernetes versions, such as "1.36,1.37", or "all" (default: the three newest released)',
);

const versionsFlag: Flag<readonly string[]> = {
  ...versionList,
  parse: (value) => selectVersions(value.split(",")),
};

/** Replaces the line of progress on a terminal. */
function showProgress(line: string): void {
  if (process.stderr.isTTY) process.stderr.write(unescapedOutput(`\r\x1b[K${line}`));
}

function print(report: CheckReport, format: "text" | "json"): void {
  process.stdout.write(format === "json" ? formatJson(report) : formatText(report));
  const { GITHUB_ACTIONS, GITHUB_WORKSPACE = "." } = process.env;
  if (GITHUB_ACTIONS !== "true") return;
  const annotations = formatAnnotations(report, (file) =>
    relative(GITHUB_WORKSPACE, resolve(file)),
  );
  // The runner reads both streams, and JSON must stay alone in its own.
  (format === "json" ? process.stderr : process.stdout).write(annotations);
}

async function check(request: CheckRequest, signal: AbortSignal): Promise<CheckReport> {
  showProgress("… starting");
  try {
    const { checkInProcess } = await import("../library/check-cluster.ts");
    return await checkInProcess(request, {
      signal,
      onStep: (step, version) => showProgress(`… ${step} on Kubernetes ${version}`),
    });
  } finally {
    showProgress("");
  }
}

export default command({
  name: "check",
  summary: "Checks that a chart or manifests install, upgrade and roll out",
  usage: "PATH...",
  description: `PATH is a chart, a kustomization, a file, a directory, or - for standard input.
The check runs on temporary clusters with simulated nodes, and needs no root, images or network.
It exits with 1 if it finds errors, and with 2 if it could not check.`,
  examples: [
    ["kubun check ./chart --base main", "Check a chart, and the upgrade from its version on main"],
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
    with: list("PATH", [], "CRDs, policies, quotas or nodes to install first; may be repeated"),
    namespace: {
      ...text("NAME", "default", "namespace of the release, and of objects without one"),
      short: "n",
    },
    "kubernetes-version": versionsFlag,
    output,
  },
  async run(flags, paths) {
    if (paths.length === 0)
      throw new UsageError("name a chart, a kustomization or manifests: kubun check PATH");
    const interrupt = new AbortController();
    try {
      const request = {
        paths,
        stdin: [...paths, ...flags.with].includes("-") ? readTextFile(0) : undefined,
        base: flags.base,
        values: flags.values,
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
      return report.ok ? 0 : 1;
    } catch (error) {
      if (interrupt.signal.aborted) return interrupt.signal.reason as number;
      process.stderr.write(withoutWorkflowCommands(describeFailure(error).text));
      return 2;
    }
  },
});
