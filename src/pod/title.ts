import type * as coreV1 from "../api/gen/core/v1.ts";

/** Formats a pod as "name_namespace(uid)" for messages, like upstream's format.Pod. */
export const formatPod = (pod: coreV1.Pod): string =>
  `${pod.metadata.name}_${pod.metadata.namespace}(${pod.metadata.uid})`;
