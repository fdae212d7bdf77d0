// Formats a cluster's name and version for messages.
import { releaseOf } from "../../api/version.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { type Subject, storedCluster } from "./remedy.ts";
import { versionOf } from "./upgrade.ts";

/** "dev", or "in /srv/.kubun": what follows the word "cluster". */
export const nameOrPlace = (subject: Subject): string => subject.name ?? storedCluster(subject)?.name ?? `in ${subject.path}`;

/** "the cluster dev", or "the cluster in /srv/.kubun" for one without a name. */
export const clusterTitle = (subject: Subject): string => `the cluster ${nameOrPlace(subject)}`;

/** "the kubun cluster dev", for another cluster that has a port or a CIDR. */
export const otherClusterTitle = (path: string): string => `the kubun cluster ${nameOrPlace({ path })}`;

/** "Kubernetes v1.37.3" */
export const kubernetesOf = (cluster: ClusterFile | undefined): string => `Kubernetes ${releaseOf(versionOf(cluster))}`;
