// Finds the data that an upgrade loses.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { CRD, groupKindOf, idOf, refOf, titleOf } from "../model/manifest.ts";
import type { Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { isTerminating } from "./deletions.ts";
import { podsByWorkload } from "./pods.ts";

const losses: Readonly<Record<string, string>> = {
  [CRD]: "the upgrade deletes this CRD, and with it every resource of its kind",
  "/Namespace": "the upgrade deletes this Namespace, and with it everything in it",
};

const isEphemeral = ({ metadata }: KubeObject): boolean =>
  metadata.ownerReferences?.some(
    ({ kind, name }) => kind === "Pod" && metadata.name!.startsWith(`${name}-`),
  ) === true;

const uidsOf = (objects: readonly KubeObject[]): Set<string | undefined> =>
  new Set(objects.filter((object) => !isTerminating(object)).map(({ metadata }) => metadata.uid));

export function deletedDataProblems(before: ClusterState, after: ClusterState): Problem[] {
  const kept = uidsOf([...after.objects, ...after.claims]);
  const isDeleted = ({ metadata }: KubeObject): boolean => !kept.has(metadata.uid);
  const containers = before.objects.filter((each) => losses[groupKindOf(each)] && isDeleted(each));
  const namespaces = new Set(containers.map(({ metadata }) => metadata.name));
  const claims = before.claims.filter(
    (claim) => isDeleted(claim) && !isEphemeral(claim) && !namespaces.has(claim.metadata.namespace),
  );
  return [...containers, ...claims].map((object) => ({
    severity: "error",
    object: refOf(object),
    message: losses[groupKindOf(object)] ?? "the upgrade deletes this PVC",
  }));
}

/** A writable volume of a running pod. */
interface Mount {
  readonly workload: KubeObject;
  readonly volume: string;
  readonly path: string | undefined;
  /** Absent if the volume ends with its pod. */
  readonly claim: core.PersistentVolumeClaim | undefined;
}

function mountsOf(state: ClusterState): Mount[] {
  const claims = new Map(
    state.claims.map((claim) => [`${claim.metadata.namespace}/${claim.metadata.name}`, claim]),
  );
  const inPod = (workload: KubeObject, { metadata, spec }: core.Pod): Mount[] => {
    const mounts = spec.containers.flatMap(({ volumeMounts }) => volumeMounts ?? []);
    return (spec.volumes ?? [])
      .filter((volume) => volume.persistentVolumeClaim || volume.emptyDir || volume.ephemeral)
      .map(({ name, persistentVolumeClaim }) => ({
        workload,
        volume: name,
        path: mounts.find((mount) => mount.name === name)?.mountPath,
        claim: claims.get(`${metadata.namespace}/${persistentVolumeClaim?.claimName}`),
      }));
  };
  return [...podsByWorkload(state)].flatMap(([workload, pods]) =>
    pods.flatMap((pod) => inPod(workload, pod)),
  );
}

/** @param standIns the IDs of assumed objects. Such a PVC may have the data. */
export function abandonedClaimProblems(
  before: ClusterState,
  after: ClusterState,
  standIns: ReadonlySet<string>,
): Problem[] {
  const mounts = mountsOf(after);
  const inUse = uidsOf(mounts.flatMap(({ claim }) => claim ?? []));
  const existed = uidsOf([...before.objects, ...before.claims]);
  const exists = uidsOf([...after.objects, ...after.claims]);
  const isEmpty = ({ claim }: Mount): boolean =>
    !claim ||
    (!existed.has(claim.metadata.uid) &&
      !standIns.has(idOf(claim)) &&
      !claim.spec.dataSourceRef &&
      claim.spec.volumeName === `pvc-${claim.metadata.uid}`);
  const replaces = (next: Mount, old: Mount): boolean => {
    if (idOf(next.workload) === idOf(old.workload))
      return next.path === old.path || next.volume === old.volume;
    const isRenamed =
      !exists.has(old.workload.metadata.uid) && !existed.has(next.workload.metadata.uid);
    return isRenamed && next.path === old.path;
  };
  const empty = mounts.filter(isEmpty);
  const left = mountsOf(before).filter(
    ({ claim }) => claim && exists.has(claim.metadata.uid) && !inUse.has(claim.metadata.uid),
  );
  const byVolume = Map.groupBy(left, ({ workload, volume }) => `${idOf(workload)} ${volume}`);
  return [...byVolume.values()].flatMap((replicas): Problem[] => {
    const old = replicas[0]!;
    const next = empty.find((each) => replaces(each, old));
    if (!next) return [];
    const volume = next.claim ? `the empty PVC ${next.claim.metadata.name}` : "an empty volume";
    const isRenamed = idOf(next.workload) !== idOf(old.workload);
    return [
      {
        severity: "error",
        object: refOf(next.workload),
        message: `the upgrade leaves the data in the PVC ${old.claim!.metadata.name} for ${volume}`,
        details: isRenamed ? [`it replaces ${titleOf(refOf(old.workload))}`] : [],
      },
    ];
  });
}

/** Finds the workloads that go on without a PVC, and with no other volume in its place. */
export function unmountedClaimProblems(before: ClusterState, after: ClusterState): Problem[] {
  const exists = uidsOf([...after.claims, ...podsByWorkload(after).keys()]);
  const mounts = Map.groupBy(mountsOf(after), ({ workload }) => idOf(workload));
  const isReplaced = ({ workload, volume, path, claim }: Mount): boolean | undefined =>
    mounts
      .get(idOf(workload))
      ?.some(
        (next) =>
          next.path &&
          (next.path === path ||
            next.volume === volume ||
            next.claim?.metadata.uid === claim!.metadata.uid),
      );
  return mountsOf(before)
    .filter(
      ({ workload, claim, path }) =>
        path && exists.has(claim?.metadata.uid) && exists.has(workload.metadata.uid),
    )
    .filter((mount) => !isReplaced(mount))
    .map(({ workload, path }) => ({
      severity: "warning",
      object: refOf(workload),
      message: `the upgrade no longer mounts its PVC at ${path}`,
    }));
}
