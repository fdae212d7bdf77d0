// Merges the results of all versions into one report, in which each cause appears once.
import type { KubeObject } from "../../api/object.ts";
import { idOfRef, type Manifest } from "../model/manifest.ts";
import type { Problem, StepResult } from "../model/problem.ts";
import type { CheckFinding, CheckReport, CheckStep, CheckStepName } from "../model/report.ts";
import { lineOf, Sources } from "./locate.ts";
import { type Redact, redactorOf } from "./redact.ts";

export interface VersionResult {
  readonly version: string;
  readonly steps: readonly StepResult[];
  readonly manifests: readonly Manifest[];
  readonly baseManifests: readonly Manifest[];
  /** Every Secret that a cluster got, because a chart can generate their values. */
  readonly secrets: readonly KubeObject[];
}

const stepOrder: readonly CheckStepName[] = ["install", "upgrade", "drain", "uninstall"];

function findingOf(
  { severity, object, field, place, message, details = [] }: Problem,
  step: CheckStepName,
  source: Manifest | undefined,
  redact: Redact,
): Omit<CheckFinding, "versions"> {
  const isAboutSecret = object?.kind === "Secret";
  return {
    severity: severity as CheckFinding["severity"],
    step,
    file: source?.file ?? place?.file,
    line: source?.document ? lineOf(source.document, field) : place?.line,
    object: object && { kind: object.kind, namespace: object.namespace, name: object.name },
    message: redact(message, isAboutSecret),
    details: details.map((detail) => redact(detail, isAboutSecret)),
  };
}

/** A quota's usage differs between an install and an upgrade, and node counts between versions. */
const causeOf = (message: string): string =>
  message.replace(/, used: .*/, "").replace(/(?<=^|[ /])\d+(?=\/\d+ nodes| node)/g, "");

function statusOf(results: readonly StepResult[]): CheckStep["status"] {
  if (results.some(({ status }) => status === "failed")) return "failed";
  return results.some(({ status }) => status === "passed") ? "passed" : "skipped";
}

export function mergeResults(
  results: readonly VersionResult[],
  base: string | undefined,
  notes: readonly string[],
): CheckReport {
  const manifests = [
    // The lines of the base are not those of the working tree.
    ...results.flatMap(({ baseManifests }) =>
      baseManifests.map(({ object, file }) => ({ object, file })),
    ),
    ...results.flatMap((result) => result.manifests),
  ];
  const sources = new Sources(manifests);
  const redact = redactorOf([
    ...manifests.map(({ object }) => object),
    ...results.flatMap(({ secrets }) => secrets),
  ]);
  const findings = new Map<string, CheckFinding & { versions: string[] }>();
  const notChecked = new Set(notes);
  const steps: CheckStep[] = [];
  for (const name of stepOrder) {
    const ofStep = results.flatMap(({ version, steps: all }) =>
      all.filter((step) => step.name === name).map((step) => ({ ...step, version })),
    );
    if (ofStep.length > 0) steps.push({ name, status: statusOf(ofStep) });
    for (const { version, problems } of ofStep)
      for (const problem of problems) {
        if (problem.severity === "unchecked") {
          notChecked.add(problem.message);
          continue;
        }
        const source = problem.object && sources.of(problem.object);
        const subject = problem.object && idOfRef(problem.object);
        const key = JSON.stringify([problem.severity, subject, causeOf(problem.message)]);
        if (!findings.has(key))
          findings.set(key, { ...findingOf(problem, name, source, redact), versions: [] });
        const { versions } = findings.get(key)!;
        if (!versions.includes(version)) versions.push(version);
      }
  }
  return {
    ok: steps.every(({ status }) => status !== "failed"),
    kubernetesVersions: results.map(({ version }) => version),
    objects: Math.max(...results.map((result) => result.manifests.length)),
    base,
    steps,
    findings: [...findings.values()],
    notChecked: [...notChecked].map((note) => redact(note)).sort(),
  };
}
