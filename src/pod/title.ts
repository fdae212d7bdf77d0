import type * as coreV1 from "../api/gen/core/v1.ts";

/** "name_namespace(uid)", as messages name a pod. */
export const podTitle = (pod: coreV1.Pod): string => `${pod.metadata.name}_${pod.metadata.namespace}(${pod.metadata.uid})`;
