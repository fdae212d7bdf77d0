// An operator of kubun 0.11 gives readers a stand-in for an object that it cannot convert, and stores
// it if the object is being deleted. Its data is in a field that later CRDs lack.
import type { KubeObject } from "../../api/object.ts";

const LABEL = "operator.kubun.dev/conversion";

/** Whether a running pod has made it of an object that is stored in another version. */
export const isUnstoredStandIn = ({ metadata }: KubeObject): boolean =>
  Boolean(metadata.labels?.[LABEL]) && !metadata.deletionTimestamp;

/** @throws Error for a stand-in, whose values are not the object's own */
export function checkNotStandIn({ metadata: { name, labels } }: KubeObject): void {
  if (labels?.[LABEL])
    throw new Error(
      `${name} has the label ${LABEL}, so only an operator of kubun 0.11 can read it: finish its deletion with that operator's manifests, or remove its finalizers`,
    );
}
