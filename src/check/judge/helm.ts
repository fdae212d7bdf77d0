// Turns a failure of Helm that no refused request explains into problems.
import { type Manifest, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { unservedProblem } from "./requests.ts";

/** @param chart the path of the chart, which replaces its name in the path of a template */
export function helmProblems(
  message: string,
  chart: string,
  manifests: readonly Manifest[],
): Problem[] {
  const unserved = manifests
    .map(({ object }) => unservedProblem(object))
    .filter((problem) => message.includes(problem.message));
  if (unserved.length > 0) return unserved;
  const [, template, line, cause] =
    /^execution error at \([^/]+\/(.*?):(\d+):\d+\): (.*)/.exec(message) ?? [];
  const inChart = (file: string): string => (chart === "." ? file : `${chart}/${file}`);
  if (template && cause)
    return [
      { severity: "error", place: { file: inChart(template), line: Number(line) }, message: cause },
    ];
  const [, kind, name, conflict] =
    /(\w+) "([^"]+)" in namespace "[^"]*" (exists and cannot be imported[^:]*)/.exec(message) ?? [];
  const existing = manifests.find(
    ({ object }) => object.kind === kind && object.metadata.name === name,
  );
  if (existing && conflict)
    return [{ severity: "error", object: refOf(existing.object), message: conflict }];
  return [{ severity: "error", place: { file: inChart("Chart.yaml") }, message }];
}
