// The rules for changing a cluster's Kubernetes version (Kubernetes' version skew policy).

import { UsageError } from "../../api/options/usage-error.ts";
import {
  isKubernetesVersion,
  type KubernetesVersion,
  kubernetesVersions,
  minorOf,
} from "../../api/version.ts";
import { type FeatureSpec, versionOf } from "../../components/model/features.ts";
import { SpecError } from "../../components/model/spec-error.ts";

/**
 * Throws a UsageError for a cluster that another release of kubun recorded with a version that this
 * one lacks.
 * @param what names the cluster in the error message, such as its data directory
 */
export function checkSupported(cluster: FeatureSpec, what: string): void {
  const version: string = versionOf(cluster);
  if (isKubernetesVersion(version)) return;
  const release = minorOf(version) < minorOf(kubernetesVersions[0]!) ? "an older" : "a newer";
  throw new UsageError(
    `${what} has Kubernetes ${version}, and this kubun supports ${kubernetesVersions.join(", ")}: use ${release} kubun`,
  );
}

const next = (version: KubernetesVersion): KubernetesVersion | undefined =>
  kubernetesVersions[kubernetesVersions.indexOf(version) + 1];

/** The versions of the cluster's other API servers as in /version, by URL. */
export type PeerVersions = Readonly<Record<string, string>>;

/**
 * Throws a UsageError unless `to` is `from` or the version after it, and no other API server is
 * older than `from`.
 */
export function checkUpgrade(
  from: KubernetesVersion,
  to: KubernetesVersion,
  peers: PeerVersions,
): void {
  if (to === from) return;
  const refuse = (why: string) => new SpecError(`{kubernetesVersion} ${to}: ${why}`);
  if (minorOf(to) < minorOf(from))
    throw refuse(
      `the cluster has ${from} and cannot be downgraded: restore a backup from before its upgrade, or create another cluster`,
    );
  if (to !== next(from))
    throw refuse(
      `the cluster has ${from} and is upgraded one minor version at a time: upgrade to ${next(from)} first`,
    );
  for (const [server, version] of Object.entries(peers))
    if (minorOf(version) < minorOf(from))
      throw refuse(
        `the API server at ${server} is still ${version}: restart kubun on that machine first`,
      );
}

/**
 * Returns the next minor version if another control plane machine already runs a newer version, and
 * otherwise undefined.
 */
export const versionToFollow = (
  own: KubernetesVersion,
  peers: PeerVersions,
): KubernetesVersion | undefined =>
  Object.values(peers).some((version) => minorOf(version) > minorOf(own)) ? next(own) : undefined;
