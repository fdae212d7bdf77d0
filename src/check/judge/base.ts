// Separates the problems that a change has caused from those that its base has too.
import { idOfRef } from "../model/manifest.ts";
import { hasErrors, type Problem, type StepResult } from "../model/problem.ts";

/** Whether it takes a check of the base to tell that a problem is old. */
export const mayBeOld = ({ severity, accepted, isOld, losesData }: Problem): boolean =>
  (severity === "error" || severity === "warning") &&
  !accepted &&
  !losesData &&
  isOld === undefined;

/** A change moves the items of lists, and raises the chart's version. */
const keyOf = ({ object, message }: Problem): string =>
  `${object && idOfRef(object)} ${message.replace(/\[\d+\]|\d+\.\d+\.\d+/g, "")}`;

export function areAllIn(problems: readonly Problem[], ofBase: readonly Problem[]): boolean {
  const old = new Set(ofBase.map(keyOf));
  return problems.every((problem) => old.has(keyOf(problem)));
}

/** @param base the steps of a check of the base alone */
export function againstBase(
  steps: readonly StepResult[],
  base: readonly StepResult[],
): StepResult[] {
  const ofBase = base.flatMap(({ problems }) => problems);
  const old = new Set(ofBase.map(keyOf));
  const isBaseSound =
    base.some(({ name, status }) => name === "install" && status === "passed") &&
    !ofBase.some(({ failsOnlyIfNew }) => failsOnlyIfNew);
  const judge = (problem: Problem): Problem => {
    if (!mayBeOld(problem)) return problem;
    if (old.has(keyOf(problem))) return { ...problem, isOld: true };
    return problem.failsOnlyIfNew && isBaseSound ? { ...problem, severity: "error" } : problem;
  };
  return steps.map((step) => {
    const problems = step.problems.map(judge);
    return { ...step, problems, status: hasErrors(problems) ? "failed" : step.status };
  });
}
