// Finds the upgrades that succeed only because of a stand-in for one of the input's own objects.
import type { KubeObject } from "../../api/object.ts";
import { referencesOf } from "../../api/rules/references/references.ts";
import { idOf, idOfRef, isHelmHook, isKind, refOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";

interface States {
  /** After a new install. */
  readonly installed: ClusterState;
  readonly before: ClusterState;
  readonly after: ClusterState;
}

const neededIn = ({ objects }: ClusterState): Set<string> =>
  new Set(
    objects
      .flatMap(referencesOf)
      .filter(({ need }) => need === "start")
      .map(({ target }) => idOfRef(target)),
  );

/** @param standIns the IDs of the assumed objects in the cluster that Helm upgraded */
export function standInProblems(
  { installed, before, after }: States,
  standIns: ReadonlySet<string>,
): Problem[] {
  const wasNeeded = neededIn(before);
  const isNeeded = neededIn(after);
  const written = new Set(after.objects.map(idOf));
  const judge = (object: KubeObject): Problem[] => {
    const id = idOf(object);
    const about = { object: refOf(object), missing: id };
    if (!written.has(id) && isNeeded.has(id) && !wasNeeded.has(id)) {
      const message = "only a new install creates it, and the upgrade needs it too";
      return [{ ...about, severity: "error", message }];
    }
    if (written.has(id) && wasNeeded.has(id) && !isHelmHook(object)) {
      const message =
        "users of the base had to create it, and Helm replaces theirs only with --take-ownership";
      return [{ ...about, severity: "warning", message }];
    }
    return [];
  };
  return installed.objects
    .filter((object) => standIns.has(idOf(object)) && !isKind(object, "/Namespace"))
    .flatMap(judge);
}
