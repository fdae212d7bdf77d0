// One case on all versions, and the comparison of its problems with those of its base.
import type { KubernetesVersion } from "../../api/version.ts";
import { againstBase, mayBeOld } from "../judge/base.ts";
import { resultOf, strictly } from "../judge/verdict.ts";
import { BrokenInput, InputError } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import { assumeNamespace } from "../plan/assumptions.ts";
import type { OwnCase } from "../report/generated.ts";
import { mergeResults, resultWithoutCluster, type VersionResult } from "../report/merge.ts";
import { ValuesRejected } from "./chart.ts";
import type { Inputs } from "./inputs.ts";
import { allEnded, runScenario, type ScenarioContext } from "./scenario.ts";

export interface JudgedCase extends OwnCase {
  readonly inputs: Inputs;
  /** Whether it installs on the newest version, whatever `--strict` makes of its warnings. */
  readonly installs: boolean;
}

/** Defaults that fail, where a chart has other values and the change is not to blame. */
export class UnusableDefaults extends Error {}

const hasInstalled = (result: VersionResult | undefined): boolean =>
  result?.steps.some(({ name, status }) => name === "install" && status === "passed") === true;

const hasBase = ({ base }: Inputs): boolean => base !== undefined && !("fault" in base);

/** Checks the base as if it were the input. Returns nothing if there is none that renders. */
async function runBase(
  version: KubernetesVersion,
  context: ScenarioContext,
  sought: readonly Problem[],
): Promise<VersionResult | undefined> {
  const { base, surroundings } = context.inputs;
  if (!base || "fault" in base) return undefined;
  const inputs = { head: base, base: undefined, surroundings, notes: [] };
  try {
    return await runScenario(version, { ...context, inputs, sought });
  } catch (error) {
    if (error instanceof BrokenInput) return undefined;
    throw error;
  }
}

/** A chart that does not render cannot be checked, unless its base shows that the change broke it. */
async function judgeUnrendered(
  error: BrokenInput,
  context: ScenarioContext,
  isOptional: boolean,
): Promise<VersionResult[]> {
  const { request, inputs, acceptances } = context;
  if (!hasInstalled(await runBase(request.versions.at(-1)!, context, []))) {
    if (isOptional && (error instanceof ValuesRejected || hasBase(inputs)))
      throw new UnusableDefaults("do not render without values");
    throw error;
  }
  const problem: Problem = {
    severity: "error",
    place: error.place,
    message: `no longer renders: ${error.message.replace(/^.*?: /, "")}`,
    details: [`${request.base} installs with these values`],
  };
  const step = resultOf("install", { isComplete: false, problems: [problem] }, acceptances);
  return request.versions.map((version) => resultWithoutCluster(version, [step]));
}

async function runVersions(
  context: ScenarioContext,
  isOptional: boolean,
): Promise<VersionResult[]> {
  const { request, inputs } = context;
  let results: VersionResult[];
  try {
    results = await allEnded(request.versions.map((version) => runScenario(version, context)));
  } catch (error) {
    if (!(error instanceof BrokenInput)) throw error;
    return judgeUnrendered(error, context, isOptional);
  }
  if (!hasBase(inputs)) return results;
  const ofBase = await allEnded(
    request.versions.map((version, index) => {
      const sought = results[index]!.steps.flatMap(({ problems }) => problems.filter(mayBeOld));
      return sought.length > 0 ? runBase(version, context, sought) : undefined;
    }),
  );
  const hasFailed = ({ steps }: VersionResult): boolean =>
    steps.some(({ name, status }) => name === "install" && status === "failed");
  if (isOptional && results.every(hasFailed) && !ofBase.some(hasInstalled))
    throw new UnusableDefaults(`do not install without values, as on ${request.base}`);
  return results.map((result, index) => ({
    ...result,
    steps: againstBase(result.steps, ofBase[index]?.steps ?? []),
  }));
}

/**
 * @param isOptional true for the defaults of a chart that has other cases
 * @throws UnusableDefaults only for those
 */
export async function runCase(context: ScenarioContext, isOptional: boolean): Promise<JudgedCase> {
  const { request, inputs, acceptances } = context;
  const results = await runVersions(context, isOptional);
  const isStated = ({ message }: Problem): boolean =>
    message === assumeNamespace(request.namespace).note;
  const judged = results.map((result) => ({
    ...result,
    steps: result.steps.map((step) => (request.strict ? strictly(step, isStated) : step)),
  }));
  const secrets = [inputs.head, inputs.base].flatMap((input) =>
    input && "chart" in input ? input.chart.secrets : [],
  );
  const report = mergeResults(judged, request.base, secrets);
  const [refusal] = results.flatMap(({ refusedStandIns }) => refusedStandIns);
  if (refusal && report.ok)
    throw new InputError(
      `cannot stand in for an object that the input needs: ${refusal}. Pass one that the cluster accepts with --with`,
    );
  return {
    report,
    inputs,
    acceptances,
    files: new Set(results.flatMap(({ files }) => files)),
    installs: hasInstalled(results.at(-1)),
  };
}
