// Score for nodes that hold the pod's images already (ImageLocality).
import { withDefaultTag } from "../api/rules/image-reference.ts";
import { initAndRegularContainers } from "../api/rules/pods.ts";
import type { Cache } from "./cache.ts";
import type { PodInfo } from "./pod-info.ts";

const MEBIBYTE = 1024 * 1024;
const MIN_THRESHOLD = 23 * MEBIBYTE;
const MAX_CONTAINER_THRESHOLD = 1000 * MEBIBYTE;

/** Returns the images of the pod's containers and, since Kubernetes 1.36, of its image volumes. */
export function imagesOf({ pod: { spec }, profile }: PodInfo): (string | undefined)[] {
  const volumes = profile.gates.has("ImageVolumesScored")
    ? (spec.volumes ?? []).flatMap(({ image }) => image?.reference ?? [])
    : [];
  return [...initAndRegularContainers(spec).map(({ image }) => image), ...volumes];
}

/** Returns each row's score from 0 to 100, or undefined if all scores are 0. */
export function imageScores(info: PodInfo, cache: Cache): Int32Array | undefined {
  const images = imagesOf(info);
  let sums: Float64Array | undefined;
  for (const image of images) {
    const rows = image ? cache.image(withDefaultTag(image)) : undefined;
    if (!rows) continue;
    sums ??= new Float64Array(cache.columns.rows);
    // Scale by the fraction of nodes that have the image, so that pods do not pile up on a few
    // nodes.
    for (const [row, bytes] of rows) sums[row]! += Math.trunc(bytes * (rows.size / cache.size));
  }
  if (!sums) return undefined;
  const { containers, initContainers = [] } = info.pod.spec;
  // In 1.36, image volumes count toward the sum, but do not raise the maximum threshold.
  const maxThreshold =
    MAX_CONTAINER_THRESHOLD *
    (info.profile.gates.has("ImageVolumesInThreshold")
      ? images.length
      : containers.length + initContainers.length);
  const scores = Int32Array.from(sums, (sum) =>
    Math.trunc(
      (100 * (Math.min(Math.max(sum, MIN_THRESHOLD), maxThreshold) - MIN_THRESHOLD)) /
        (maxThreshold - MIN_THRESHOLD),
    ),
  );
  return scores.some((s) => s > 0) ? scores : undefined;
}
