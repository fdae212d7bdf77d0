// The scale subresource of custom resources, using the paths in their CRD.
import type { CustomResourceSubresourceScale } from "../../../api/gen/apiextensions/v1.ts";
import type * as autoscaling from "../../../api/gen/autoscaling/v1.ts";
import { badRequest, internalError } from "../../../api/status.ts";
import type { Subresource } from "../../registry/registry.ts";
import { scaleSubresource } from "../../subresources/scale.ts";
import { integerAt, pathSegments, setAt, textAt } from "./paths.ts";

/**
 * Upstream's sentinel for a missing replicas field, visible to patches and webhooks. A Scale cannot
 * distinguish 0 from unset.
 */
const UNSET = -(2 ** 31);

export function customScaleSubresource({
  specReplicasPath: path,
  statusReplicasPath,
  labelSelectorPath,
}: CustomResourceSubresourceScale): Subresource<autoscaling.Scale> {
  const scale = scaleSubresource({
    path: pathSegments(path),
    read(object) {
      const [specReplicas, statusReplicas] = [
        integerAt(object, path),
        integerAt(object, statusReplicasPath),
      ];
      const selector = labelSelectorPath ? textAt(object, labelSelectorPath) : { value: "" };
      const error = specReplicas.error ?? statusReplicas.error ?? selector.error;
      if (error) throw internalError(error);
      return {
        specReplicas: specReplicas.missing ? UNSET : specReplicas.value,
        statusReplicas: statusReplicas.value,
        selector: selector.value,
      };
    },
    write(object, specReplicas) {
      if (specReplicas === UNSET)
        throw badRequest(`the spec replicas field ${JSON.stringify(path)} cannot be empty`);
      setAt(object, path, specReplicas);
    },
  });
  return {
    ...scale,
    read(entry, resource) {
      if (integerAt(entry.object, path).missing)
        throw internalError(`the spec replicas field ${JSON.stringify(path)} does not exist`);
      return scale.read(entry, resource);
    },
  };
}
