// Decides which objects belong to this controller.
import { GATEWAY_SERVICE_LABEL } from "../../api/rules/well-known.ts";
import { builtin } from "../../client/resources.ts";

export {
  CLASS_NAME,
  CONTROLLER,
  classNameOf,
  FIELD_MANAGER,
  ingressFilter,
  isManagedByGateway,
  unservedReason,
} from "../../api/rules/ingress-classes.ts";

export const ingresses = builtin("networking.k8s.io/v1/Ingress");
export const ingressClasses = builtin("networking.k8s.io/v1/IngressClass");

/** Labels the controller's own Services and their EndpointSlices. */
export const SERVICE_LABEL = GATEWAY_SERVICE_LABEL;
