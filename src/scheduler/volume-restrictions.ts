// The VolumeRestrictions plugin: only one pod at a time may use a ReadWriteOncePod PVC.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { pvcNamesOf } from "../api/rules/pod-references.ts";
import type { Lister } from "../client/store.ts";
import type { PodMatcher } from "./pod-counts.ts";
import { usesClaim } from "./volumes.ts";

type Claim = coreV1.PersistentVolumeClaim;

export const REASON_READ_WRITE_ONCE_POD =
  "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod";

export const readWriteOncePodClaims = (pod: coreV1.Pod, claims: Lister<Claim>): Claim[] =>
  [...pvcNamesOf(pod)].flatMap((name) => {
    const claim = claims.get(`${pod.metadata.namespace}/${name}`);
    return claim?.spec.accessModes?.includes("ReadWriteOncePod") ? [claim] : [];
  });

export const podsUsingPvc = (claim: Claim): PodMatcher => ({
  key: JSON.stringify(["claim", claim.metadata.namespace, claim.metadata.name]),
  namespace: claim.metadata.namespace,
  matches: (pod) => usesClaim(pod, claim),
});
