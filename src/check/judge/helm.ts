// Turns a failure of Helm that no refused request explains into problems.
import { type Manifest, type Place, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { unservedProblem } from "./requests.ts";

/**
 * The template or the values file that Helm's error names, or else Chart.yaml.
 * @param chart the path of the chart, which replaces its name in the path of a template
 */
export function placeInHelmError(message: string, chart: string): Place {
  const values = /^failed to parse (.+?): /.exec(message)?.[1];
  // The copy of a pipe is gone by the time anyone looks.
  if (values && !values.includes("/kubun-check-")) return { file: values };
  const [, file = "Chart.yaml", line] =
    /(?:^|[\s(])[\w.-]+\/((?:charts\/\S+?\/)?templates\/[^\s:)]+)(?::(\d+))?/.exec(message) ?? [];
  return { file: chart === "." ? file : `${chart}/${file}`, line: line ? Number(line) : undefined };
}

export function helmProblems(
  message: string,
  chart: string,
  manifests: readonly Manifest[],
): Problem[] {
  const unserved = manifests
    .map(({ object }) => unservedProblem(object))
    .filter((problem) => message.includes(problem.message));
  if (unserved.length > 0) return unserved;
  const [, kind, name, conflict] =
    /(\w+) "([^"]+)" in namespace "[^"]*" (exists and cannot be imported[^:]*)/.exec(message) ?? [];
  const existing = manifests.find(
    ({ object }) => object.kind === kind && object.metadata.name === name,
  );
  if (existing && conflict)
    return [{ severity: "error", object: refOf(existing.object), message: conflict }];
  const cause = message.replace(
    /^execution error at \(.*?\): |^(template: )?\S+:\d+:\d+:? executing "[^"]*" /,
    "",
  );
  return [{ severity: "error", place: placeInHelmError(message, chart), message: cause }];
}
