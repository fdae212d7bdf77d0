// Converts pods to WorkloadEndpoints, and namespaces and ServiceAccounts to Profiles.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { labelsToApply, namedPortsOf } from "../felix/convert/kubernetes.ts";
import {
  KUBERNETES,
  NAMESPACE,
  NAMESPACE_PREFIX,
  ORCHESTRATOR,
  SERVICE_ACCOUNT,
  SERVICE_ACCOUNT_PREFIX,
} from "../felix/model/types.ts";
import {
  ACCOUNT_PROFILE_PREFIX,
  API_VERSION,
  allowAll,
  endpointName,
  NAMESPACE_PROFILE_PREFIX,
  type Profile,
  type WorkloadEndpoint,
} from "../resources/workloads.ts";

const MAX_LABEL_LENGTH = 63;

export const namespaceProfile = ({ metadata }: KubeObject): Profile => ({
  apiVersion: API_VERSION,
  kind: "Profile",
  metadata: { name: NAMESPACE_PROFILE_PREFIX + metadata.name },
  spec: {
    ...allowAll,
    labelsToApply: labelsToApply(NAMESPACE_PREFIX, metadata.name!, metadata.labels),
  },
});

export const serviceAccountProfile = ({ metadata }: KubeObject): Profile => ({
  apiVersion: API_VERSION,
  kind: "Profile",
  metadata: { name: `${ACCOUNT_PROFILE_PREFIX}${metadata.namespace}.${metadata.name}` },
  spec: { labelsToApply: labelsToApply(SERVICE_ACCOUNT_PREFIX, metadata.name!, metadata.labels) },
});

const accountOf = (pod: coreV1.Pod): string => pod.spec.serviceAccountName || "default";

export const podEndpointLabels = (pod: coreV1.Pod): Record<string, string> => ({
  ...pod.metadata.labels,
  [NAMESPACE]: pod.metadata.namespace!,
  [ORCHESTRATOR]: KUBERNETES,
  ...(accountOf(pod).length <= MAX_LABEL_LENGTH ? { [SERVICE_ACCOUNT]: accountOf(pod) } : {}),
});

/** How a workload is connected to its host. */
export type Attachment = Omit<WorkloadEndpoint["spec"], "orchestrator">;

export function podEndpoint(pod: coreV1.Pod, attachment: Attachment): WorkloadEndpoint {
  const { name, namespace } = pod.metadata;
  const ports = namedPortsOf(pod);
  const spec = {
    ...attachment,
    orchestrator: KUBERNETES,
    pod: name,
    serviceAccountName: accountOf(pod),
    profiles: [
      NAMESPACE_PROFILE_PREFIX + namespace,
      `${ACCOUNT_PROFILE_PREFIX}${namespace}.${accountOf(pod)}`,
    ],
    ...(ports.length > 0 ? { ports } : {}),
  };
  return {
    apiVersion: API_VERSION,
    kind: "WorkloadEndpoint",
    metadata: { name: endpointName(spec), namespace, labels: podEndpointLabels(pod) },
    spec,
  };
}
