// The steps of a check on one cluster.
import { endpointSlices } from "../../client/resources.ts";
import { withChanges } from "../judge/changes.ts";
import { deletionProblems, isTerminating, lostClaimProblems } from "../judge/deletions.ts";
import { outageProblems, serviceProblems, servingServices } from "../judge/services.ts";
import { workloadProblems } from "../judge/workloads.ts";
import { idOf, idOfRef, isHelmHook, type Manifest, refOf } from "../model/manifest.ts";
import { hasErrors, type Problem, unchecked } from "../model/problem.ts";
import { assumeCrds, assumeNamespace, assumeObjects, notesOn } from "../plan/assumptions.ts";
import type { Deployer, Outcome } from "./deployer.ts";
import { expireJobs, runCronJobs } from "./jobs.ts";
import type { Trial } from "./trial.ts";

/**
 * Creates what the manifests expect from elsewhere.
 * @param next the manifests of the upgrade. If they bring such an object, that is its stand-in.
 */
export async function prepare(
  trial: Trial,
  deployer: Deployer,
  next: readonly Manifest[] = [],
): Promise<void> {
  const { manifests, ownNamespace } = deployer;
  const assumptions = [
    ...(ownNamespace ? [{ object: assumeNamespace(ownNamespace).object }] : []),
    ...assumeCrds(manifests, trial.kinds(), next),
    ...assumeObjects(manifests),
  ];
  const brought = new Map([...manifests, ...next].map(({ object }) => [idOf(object), object]));
  await trial.standIns.create(
    assumptions.map((assumption) => {
      const object = brought.get(idOf(assumption.object));
      return object ? { ...assumption, object: deployer.adoptable(object) } : assumption;
    }),
  );
  await trial.cluster.idle();
}

/** Waits for the objects that a tool wrote, and adds their problems to the tool's own. */
async function judgeRollout(trial: Trial, outcome: Outcome): Promise<Outcome> {
  if (!outcome.isComplete) return outcome;
  const state = await trial.settle();
  const refused = outcome.problems.flatMap(({ severity, object }) =>
    severity === "error" && object ? idOfRef(object) : [],
  );
  const absent = new Set([...refused, ...trial.standIns.refused]);
  const ofWorkloads = [...workloadProblems(state, absent), ...deletionProblems(state)];
  const isSound = ofWorkloads.length === 0 && absent.size === 0;
  const problems = [
    ...outcome.problems,
    ...ofWorkloads,
    ...(await runCronJobs(trial, state, absent)),
    ...(isSound ? serviceProblems(state) : []),
    ...notesOn(state.objects).map(unchecked),
  ];
  return { isComplete: true, problems };
}

export async function install(trial: Trial, deployer: Deployer): Promise<Outcome> {
  await prepare(trial, deployer);
  return judgeRollout(trial, await deployer.install());
}

/** Installs the base. Returns why it could not, if that leaves nothing to upgrade. */
export async function installBase(
  trial: Trial,
  base: Deployer,
  head: Deployer,
): Promise<Problem | undefined> {
  await prepare(trial, base, head.manifests);
  const { isComplete, problems } = await base.install();
  if (!isComplete) return problems.find(({ severity }) => severity === "error") ?? problems.at(-1);
  await trial.settle();
  await expireJobs(trial);
  return undefined;
}

/** Stands in for the objects that the upgrade has deleted and still uses. */
async function replaceDeleted(trial: Trial, base: Deployer, head: Deployer): Promise<Problem[]> {
  const ofBase = new Set(
    base.manifests.filter(({ object }) => !isHelmHook(object)).map(({ object }) => idOf(object)),
  );
  const dropped = assumeObjects(head.manifests).filter(({ object }) => ofBase.has(idOf(object)));
  const created = await trial.standIns.create(dropped);
  return created.map((object) => ({
    severity: "warning",
    object: refOf(object),
    message: "the upgrade deletes it, although it is still used",
  }));
}

export async function upgrade(trial: Trial, base: Deployer, head: Deployer): Promise<Outcome> {
  const before = await trial.state();
  const serving = servingServices(before.slices);
  const interrupted = new Set<string>();
  trial.onIdle = async () => {
    const now = servingServices(await trial.list(endpointSlices));
    for (const service of serving) if (!now.has(service)) interrupted.add(service);
  };
  await prepare(trial, head);
  const applied = await head.upgrade(base.manifests);
  const replaced = await replaceDeleted(trial, base, head);
  const { isComplete, problems } = await judgeRollout(trial, applied);
  const after = await trial.state();
  const lost = lostClaimProblems(before, after);
  const lostIds = new Set(lost.map(({ object }) => idOfRef(object!)));
  const others = [...withChanges(problems, base.manifests, head.manifests), ...replaced].filter(
    ({ object }) => !object || !lostIds.has(idOfRef(object)),
  );
  const outages = hasErrors(problems) ? [] : outageProblems(after, interrupted);
  return { isComplete, problems: [...lost, ...others, ...outages] };
}

export async function uninstall(trial: Trial, deployer: Deployer): Promise<Outcome> {
  const outcome = await deployer.uninstall();
  if (!outcome.isComplete) return outcome;
  const state = await trial.settle(({ objects }) => !objects.some(isTerminating));
  return { isComplete: true, problems: [...outcome.problems, ...deletionProblems(state)] };
}
