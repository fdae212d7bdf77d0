// Why workloads do not serve. The console, `waitFor`, `kubun check` and `kubun run` all ask here.
// It reports what was observed, and infers nothing from a timer or from a missing condition.
import type * as batch from "../../gen/batch/v1.ts";
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { isTerminal } from "../pods.ts";
import { groupKindOf, idOfRef, refOf, templatePaths } from "../references/objects.ts";
import { type Explanation, explanationOf, factOfEvent, withCauses } from "./explanation.ts";
import {
  CLAIM,
  controllerOf,
  GATEWAY,
  type Observations,
  objectsOf,
  REPLICA_SET,
  routeKinds,
  workloadKinds,
} from "./observations.ts";
import { explainClaim, explainPod } from "./pods.ts";
import { explainRoute } from "./routes.ts";
import { explainService } from "./services.ts";
import { explainJob, explainWorkload, newestOf } from "./workloads.ts";

/** The objects that no workload stands for. The pods that an operator has replaced are past. */
function allSubjects(observed: Observations): KubeObject[] {
  const { snapshot } = observed;
  const workloads = objectsOf(snapshot, ...workloadKinds);
  const sets = workloads.flatMap((each) => observed.ownedBy(each));
  const owners = new Set([...workloads, ...sets].map(({ metadata }) => metadata.uid));
  return [
    ...objectsOf(snapshot, ...routeKinds, GATEWAY, "/Service"),
    ...[...workloads, ...objectsOf<core.Pod>(snapshot, "/Pod")].filter((object) => {
      const controller = controllerOf(object);
      return !controller || !(owners.has(controller.uid) || isTerminal(object as core.Pod));
    }),
    ...objectsOf(snapshot, CLAIM),
  ];
}

/**
 * Explains each subject that does not serve.
 * @param subjects by default all objects, without those that are the cause of another
 */
export function explain(observed: Observations, subjects?: readonly KubeObject[]): Explanation[] {
  const known = new Map<string | undefined, Explanation | undefined>();
  const of = (subject: KubeObject): Explanation | undefined => {
    const { uid } = subject.metadata;
    // An object may own itself, through others.
    if (!known.has(uid)) known.set(uid, undefined).set(uid, byKind(subject));
    return known.get(uid);
  };
  const byKind = (subject: KubeObject): Explanation | undefined => {
    const kind = groupKindOf(subject);
    // The snapshot has only the metadata of a ReplicaSet, and the graph knows only its own objects.
    const object = kind === REPLICA_SET ? subject : (observed.find(refOf(subject)) ?? subject);
    if (kind === "/Pod") return explainPod(observed, object as core.Pod);
    if (kind === CLAIM) return explainClaim(observed, object as core.PersistentVolumeClaim);
    if (kind === "/Service") return explainService(observed, object as core.Service, of);
    if (kind === GATEWAY || routeKinds.includes(kind)) return explainRoute(observed, object, of);
    if (kind === "batch/Job") return explainJob(observed, object as batch.Job);
    if (kind === "batch/CronJob") {
      const job = newestOf(observed.ownedBy(object));
      const cause = job && of(job);
      return cause && explanationOf(object, "its last Job has not completed", [], [cause]);
    }
    if (kind in templatePaths) return explainWorkload(observed, object);
    // Of any other kind, such as an operator's, only its Events and what it owns are known.
    const facts = observed.warningsOf(object).slice(0, 1).map(factOfEvent);
    const causes = observed.ownedBy(object).flatMap((owned) => of(owned) ?? []);
    if (facts.length + causes.length === 0) return undefined;
    return explanationOf(object, "not ready", facts, causes);
  };
  const found = (subjects ?? allSubjects(observed)).flatMap((subject) => of(subject) ?? []);
  if (subjects) return found;
  const causes = withCauses(found.flatMap((each) => each.causes));
  const ids = new Set(causes.map(({ object }) => idOfRef(object)));
  return found.filter(({ object }) => !ids.has(idOfRef(object)));
}
