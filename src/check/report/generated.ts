// Adds the findings of a chart's generated cases to the report of the case that they started from.
import { join } from "node:path";
import { type Acceptance, resultOf } from "../judge/verdict.ts";
import type { Manifest } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { CheckCase, CheckFinding, CheckReport } from "../model/report.ts";
import { unservedApiNote } from "../plan/assumptions.ts";
import { mergeResults, resultWithoutCluster } from "./merge.ts";

export interface GeneratedResult {
  readonly cases: number;
  /** The files that can have objects, by their paths in the chart. */
  readonly templates: readonly string[];
  readonly manifests: readonly Manifest[];
  readonly install: readonly Problem[];
  readonly upgrade: readonly Problem[];
}

/** A case that was not generated. */
export interface OwnCase {
  readonly report: CheckReport;
  readonly acceptances: readonly Acceptance[];
  /** The files that have given it an object. */
  readonly files: ReadonlySet<string>;
}

/** @param settled the notes that a chart's generated cases have made untrue */
export function withoutNotes(each: CheckCase, settled: readonly string[]): CheckCase {
  if (!each.report) return each;
  const notChecked = each.report.notChecked.filter((note) => !settled.includes(note));
  return { ...each, report: { ...each.report, notChecked } };
}

/** @param all the chart's own cases, including `start` */
export function withGenerated(
  start: OwnCase,
  all: readonly OwnCase[],
  generated: GeneratedResult,
  chart: { readonly name: string; readonly secrets: readonly string[] },
): CheckReport {
  const { report, acceptances } = start;
  const { manifests, templates } = generated;
  const steps = (["install", "upgrade"] as const).map((name) =>
    resultOf(name, { isComplete: true, problems: generated[name] }, acceptances),
  );
  const result = resultWithoutCluster(report.kubernetesVersions.at(-1)!, steps);
  const added = mergeResults([{ ...result, manifests }], report.base, chart.secrets);
  const keyOf = ({ file, message }: CheckFinding): string => `${file} ${message}`;
  const known = new Set(all.flatMap((each) => each.report.findings.map(keyOf)));
  const findings = added.findings.filter((finding) => !known.has(keyOf(finding)));
  const rendered = new Set([
    ...all.flatMap(({ files }) => [...files]),
    ...manifests.map(({ file }) => file),
  ]);
  const apis = [...new Set(manifests.map(({ object }) => object.apiVersion!))];
  const stillHolds = (note: string): boolean =>
    !apis.some((api) => note.startsWith(unservedApiNote(api, [])));
  return {
    ...report,
    ok: report.ok && findings.every(({ severity }) => severity !== "error"),
    findings: [...report.findings, ...findings],
    notChecked: [...report.notChecked.filter(stillHolds), ...added.notChecked],
    coverage: {
      cases: all.length + generated.cases,
      generatedCases: generated.cases,
      templates: templates.length,
      neverRendered: templates.filter((file) => !rendered.has(join(chart.name, file))),
    },
  };
}
