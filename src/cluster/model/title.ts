// Formats a cluster's name and version for messages.
import { releaseOf } from "../../api/version.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { type Subject, storedCluster } from "./remedy.ts";
import { versionOf } from "./upgrade.ts";

/** Returns the text that follows "cluster" in a message: the name ("dev"), or the directory if unnamed ("in /srv/.kubun"). */
export const nameOrPlace = (subject: Subject): string => subject.name ?? storedCluster(subject)?.name ?? `in ${subject.path}`;

/** "the cluster dev", or "the cluster in /srv/.kubun" for one without a name. */
export const clusterTitle = (subject: Subject): string => `the cluster ${nameOrPlace(subject)}`;

/** "the kubun cluster dev", for messages about a port or CIDR conflict with another cluster. */
export const otherClusterTitle = (path: string): string => `the kubun cluster ${nameOrPlace({ path })}`;

/** "Kubernetes v1.37.3" */
export const kubernetesOf = (cluster: ClusterFile | undefined): string => `Kubernetes ${releaseOf(versionOf(cluster))}`;
