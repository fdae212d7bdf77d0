// Prints a report as text, as JSON, and as annotations for GitHub Actions.
import { singleLine } from "../../platform/output.ts";
import { titleOf } from "../model/manifest.ts";
import type { CheckFinding, CheckReport, CheckStep } from "../model/report.ts";

/**
 * Escapes what CI runners take for a command: `::` at the start of a line, and `##[` or `##vso[`
 * anywhere. The escapes are JSON's, so JSON keeps its value.
 */
export const withoutWorkflowCommands = (text: string): string =>
  text.replace(/^([^\S\n]*)::/gm, "$1\\u003a:").replace(/##(?=\w*\[)/g, "#\\u0023");

function describe(finding: CheckFinding, report: CheckReport): string {
  const { object, message, versions } = finding;
  const isOnAll = versions.length === report.kubernetesVersions.length;
  const suffix = isOnAll ? "" : ` (on ${versions.join(", ")})`;
  return `${object ? `${titleOf(object)}: ` : ""}${message}${suffix}`;
}

function findingLines(finding: CheckFinding, report: CheckReport, isMixed: boolean): string[] {
  const { severity, file, line, details } = finding;
  const place = file ? `${file}${line ? `:${line}` : ""}: ` : "";
  const label = isMixed && severity === "warning" ? "warning: " : "";
  return [
    `  ${place}${label}${describe(finding, report)}`,
    ...details.map((detail) => `    ${detail}`),
  ];
}

function stepLines({ name, status }: CheckStep, report: CheckReport): string[] {
  const title = name === "upgrade" ? `upgrade from ${report.base}` : name;
  const findings = report.findings
    .filter(({ step }) => step === name)
    .sort((a, b) => a.severity.localeCompare(b.severity));
  const lines = findings.flatMap((finding) => findingLines(finding, report, status === "failed"));
  if (status === "skipped") return [`- ${title}: skipped`, ...lines];
  if (status === "passed") return [`${findings.length > 0 ? "!" : "✓"} ${title}`, ...lines];
  const isRepeat = findings.every(({ severity }) => severity !== "error");
  return [`✗ ${title}${isRepeat ? ": for the same reasons" : ""}`, ...lines];
}

export function formatText(report: CheckReport): string {
  const { kubernetesVersions, objects, steps, notChecked } = report;
  const lines = [
    `Kubernetes ${kubernetesVersions.join(", ")}; ${objects} ${objects === 1 ? "object" : "objects"}`,
    ...steps.flatMap((step) => stepLines(step, report)),
    ...(notChecked.length === 1 ? [`Not checked: ${notChecked[0]}`] : []),
    ...(notChecked.length > 1 ? ["Not checked:", ...notChecked.map((note) => `  ${note}`)] : []),
  ];
  return withoutWorkflowCommands(lines.map((line) => `${singleLine(line)}\n`).join(""));
}

export const formatJson = (report: CheckReport): string =>
  withoutWorkflowCommands(`${JSON.stringify(report, null, 2)}\n`);

const escapeData = (text: string): string =>
  withoutWorkflowCommands(singleLine(text)).replaceAll("%", "%25");

const escapeProperty = (text: string): string =>
  escapeData(text).replaceAll(":", "%3A").replaceAll(",", "%2C");

/** @param inWorkspace returns a file's path from the root of the repository */
export function formatAnnotations(
  report: CheckReport,
  inWorkspace: (file: string) => string,
): string {
  const annotationOf = (finding: CheckFinding): string => {
    const { severity, file, line, step, details } = finding;
    const properties = [
      ...(file ? [`file=${escapeProperty(inWorkspace(file))}`] : []),
      ...(line ? [`line=${line}`] : []),
      `title=${escapeProperty(`kubun check: ${step}`)}`,
    ];
    const text = [describe(finding, report), ...details].map(escapeData).join("%0A");
    return `::${severity} ${properties.join(",")}::${text}\n`;
  };
  return report.findings.map(annotationOf).join("");
}
