// Prints a report as text and as JSON.
import { singleLine } from "../../platform/output.ts";
import { titleOf } from "../model/manifest.ts";
import { isError, listOf } from "../model/problem.ts";
import type {
  CheckCase,
  CheckFinding,
  CheckReport,
  CheckStep,
  StepName,
  UpgradeEffects,
} from "../model/report.ts";

/**
 * Escapes what CI runners take for a command: `::` at the start of a line, and `##[` or `##vso[`
 * anywhere. The escapes are JSON's, so JSON keeps its value.
 */
export const withoutWorkflowCommands = (text: string): string =>
  text.replace(/^([^\S\n]*)::/gm, "$1\\u003a:").replace(/##(?=\w*\[)/g, "#\\u0023");

const stepTitles: Partial<Record<StepName, string>> = {
  "next-upgrade": "next upgrade",
  "base-values": "upgrade with the old values",
  "reuse-values": "upgrade with --reuse-values",
  rollback: "rollback",
};

export const stepOf = ({ step, otherUpgrade }: CheckFinding): StepName => otherUpgrade ?? step;

const titleOfStep = (name: StepName, { base }: CheckReport): string =>
  name === "upgrade" ? `upgrade from ${base}` : (stepTitles[name] ?? name);

const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? "" : "s"}`;

const podsOf = ({ pods }: CheckReport): string => (pods === 0 ? "no pods" : count(pods, "pod"));

export const detailsOf = ({ details, accepted }: CheckFinding): readonly string[] =>
  accepted ? [...details, `accepted: ${accepted}`] : details;

export function describe(finding: CheckFinding, report: CheckReport): string {
  const { object, message, versions } = finding;
  const isOnAll = versions.length === report.kubernetesVersions.length;
  const suffix = isOnAll || finding.otherUpgrade ? "" : ` (on ${versions.join(", ")})`;
  return `${object ? `${titleOf(object)}: ` : ""}${message}${suffix}`;
}

function findingLines(finding: CheckFinding, report: CheckReport, isMixed: boolean): string[] {
  const { severity, file, line } = finding;
  const place = file ? `${file}${line ? `:${line}` : ""}: ` : "";
  const label = isMixed && severity === "warning" ? "warning: " : "";
  return [
    `  ${place}${label}${describe(finding, report)}`,
    ...detailsOf(finding).map((detail) => `    ${detail}`),
  ];
}

function describeEffects({ restarted, deleted }: UpgradeEffects): string {
  const named = (objects: typeof deleted): string => listOf(objects.map(titleOf)) || "nothing";
  return `restarts ${named(restarted)}; deletes ${named(deleted)}`;
}

function stepLines({ name, status }: CheckStep<StepName>, report: CheckReport): string[] {
  const title = titleOfStep(name, report);
  const findings = report.findings
    .filter((finding) => stepOf(finding) === name)
    .sort((a, b) => a.severity.localeCompare(b.severity));
  const lines = findings.flatMap((finding) => findingLines(finding, report, status !== "passed"));
  if (name === "upgrade" && report.upgrade) lines.push(`  ${describeEffects(report.upgrade)}`);
  if (status === "skipped") return [`- ${title}: skipped`, ...lines];
  if (status === "passed") return [`${findings.length > 0 ? "!" : "✓"} ${title}`, ...lines];
  const isRepeat = findings.every(({ severity }) => severity !== "error");
  return [`✗ ${title}${isRepeat ? ": for the same reasons" : ""}`, ...lines];
}

/** Cases with the same findings share their lines. */
function chartLines(label: string, cases: readonly CheckCase[]): string[] {
  const nameOf = ({ values = "default", report }: CheckCase): string =>
    report?.ok && report.pods === 0 ? `${values} (no pods)` : values;
  const resultOf = ({ report, error }: CheckCase): string =>
    JSON.stringify(error ?? [report!.findings, report!.upgrade?.deleted]);
  return [...Map.groupBy(cases, resultOf).values()].flatMap((same) => {
    const { report, error } = same[0]!;
    const title = `${label}  ${listOf(same.map(nameOf))}`;
    if (!report) return [`? ${title}: could not be checked`, `    ${error!.message}`];
    const effects = report.upgrade?.deleted.length
      ? [`    the upgrade ${describeEffects(report.upgrade)}`]
      : [];
    if (report.findings.length === 0) return [`✓ ${title}`, ...effects];
    const lines = [...Map.groupBy(report.findings, stepOf)].flatMap(([step, findings]) => {
      const hasFailed = findings.some(isError);
      return [
        `${hasFailed ? "✗" : "!"} ${title}: ${titleOfStep(step, report)}`,
        ...findings
          .flatMap((finding) => findingLines(finding, report, hasFailed))
          .map((line) => `  ${line}`),
      ];
    });
    return [...lines, ...effects];
  });
}

function repositoryLines(report: CheckReport, cases: readonly CheckCase[]): string[] {
  const byChart = [...Map.groupBy(cases, ({ chart }) => chart)];
  const names = byChart.map(([chart]) => chart.slice(chart.lastIndexOf("/") + 1));
  const labels = new Set(names).size === names.length ? names : byChart.map(([chart]) => chart);
  const width = Math.max(...labels.map(({ length }) => length));
  const total = count(report.charts!, "chart");
  const scope =
    report.changedCharts === undefined ? total : `${report.changedCharts} of ${total} changed`;
  return [
    `${scope}; checked ${podsOf(report)} on Kubernetes ${report.kubernetesVersions.join(", ")}`,
    ...byChart.flatMap(([, own], index) => chartLines(labels[index]!.padEnd(width), own)),
  ];
}

const inputLines = (report: CheckReport): string[] => [
  `Checked ${podsOf(report)}`,
  `Kubernetes ${report.kubernetesVersions.join(", ")}; ${count(report.objects, "object")}`,
  ...[...report.steps, ...report.otherUpgrades].flatMap((step) => stepLines(step, report)),
];

export function formatText(report: CheckReport): string {
  const { cases, notChecked } = report;
  const lines = [
    ...(cases ? repositoryLines(report, cases) : inputLines(report)),
    ...(notChecked.length === 1 ? [`Not checked: ${notChecked[0]}`] : []),
    ...(notChecked.length > 1 ? ["Not checked:", ...notChecked.map((note) => `  ${note}`)] : []),
  ];
  return withoutWorkflowCommands(lines.map((line) => `${singleLine(line)}\n`).join(""));
}

export const formatJson = (report: CheckReport): string =>
  withoutWorkflowCommands(`${JSON.stringify(report, null, 2)}\n`);
