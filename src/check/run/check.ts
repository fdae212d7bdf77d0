// A whole check: reads the input, runs the scenario on each version, and merges the results.
import { InputError } from "../model/manifest.ts";
import type { CheckReport, CheckStepName } from "../model/report.ts";
import type { CheckRequest } from "../model/request.ts";
import { mergeResults } from "../report/merge.ts";
import type { StartCluster } from "./cluster.ts";
import { readInputs } from "./inputs.ts";
import { allEnded, runScenario } from "./scenario.ts";
import { Workspace } from "./workspace.ts";

export interface CheckControls {
  readonly signal?: AbortSignal | undefined;
  /** Called when a step begins on a version. */
  onStep?(name: CheckStepName, version: string): void;
}

/** @throws InputError if the input cannot be read, and the signal's reason after an abort */
export async function runCheck(
  request: CheckRequest,
  startCluster: StartCluster,
  { signal = new AbortController().signal, onStep }: CheckControls,
): Promise<CheckReport> {
  await using workspace = new Workspace(request, signal);
  const inputs = await readInputs(request, workspace);
  if ("manifests" in inputs.head && inputs.head.manifests.length === 0)
    throw new InputError(`found no Kubernetes objects in ${request.paths.join(", ")}`);
  const context = { request, inputs, workspace, startCluster };
  const results = await allEnded(
    request.versions.map((version) =>
      runScenario(version, { ...context, onStep: (name) => onStep?.(name, version) }),
    ),
  );
  return mergeResults(results, request.base, inputs.notes);
}
