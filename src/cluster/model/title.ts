// Formats a cluster's name and version for messages.
import { releaseOf } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { storedCluster, type TargetCluster } from "./remedy.ts";

/**
 * Returns the text that follows "cluster" in a message: the name ("dev"), or the directory if
 * unnamed ("in /srv/.kubun").
 */
export const nameOrDirectory = (subject: TargetCluster): string =>
  subject.name ?? storedCluster(subject)?.name ?? `in ${subject.path}`;

/** "the cluster dev", or "the cluster in /srv/.kubun" for one without a name. */
export const clusterTitle = (subject: TargetCluster): string =>
  `the cluster ${nameOrDirectory(subject)}`;

/** "the kubun cluster dev", for messages about a port or CIDR conflict with another cluster. */
export const otherClusterTitle = (path: string): string =>
  `the kubun cluster ${nameOrDirectory({ path })}`;

/** "Kubernetes v1.37.3" */
export const kubernetesVersionLabel = (cluster: ClusterFile | undefined): string =>
  `Kubernetes ${releaseOf(versionOf(cluster?.worker?.settings ?? cluster))}`;
