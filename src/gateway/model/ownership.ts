// Which objects are this controller's.
import type * as networking from "../../api/gen/networking/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { builtin } from "../../client/resources.ts";

export const CONTROLLER = "kubun.dev/gateway";
/** The name of both the IngressClass and the GatewayClass. */
export const CLASS_NAME = "kubun";
export const FIELD_MANAGER = "kubun-gateway";
const DEFAULT_CLASS = "ingressclass.kubernetes.io/is-default-class";
const CLASS_ANNOTATION = "kubernetes.io/ingress.class";

export const ingresses = builtin("networking.k8s.io/v1/Ingress");
export const ingressClasses = builtin("networking.k8s.io/v1/IngressClass");

/** Whether this controller manages fields of the object, or of a subresource of it. */
export const manages = ({ metadata }: KubeObject, subresource = ""): boolean =>
  metadata.managedFields?.some((entry) => entry.manager === FIELD_MANAGER && (entry.subresource ?? "") === subresource) === true;

/**
 * Returns a predicate for the Ingresses to serve. kubun never marks its class as the default, because that would write
 * the class into new Ingresses permanently. Instead it serves Ingresses without a class as long as no other controller
 * has an IngressClass or has published an address.
 */
export function ingressFilter(classes: readonly networking.IngressClass[]): (ingress: networking.Ingress) => boolean {
  const own = classes.filter(({ spec }) => spec?.controller === CONTROLLER);
  const names = new Set(own.map(({ metadata }) => metadata.name));
  const defaults = classes.filter(({ metadata }) => metadata.annotations?.[DEFAULT_CLASS] === "true");
  const takesClassless = own.length > 0 && (defaults.length > 0 ? defaults : classes).every((each) => own.includes(each));
  return (ingress) => {
    const name = ingress.metadata.annotations?.[CLASS_ANNOTATION] ?? ingress.spec?.ingressClassName;
    if (name !== undefined) return names.has(name);
    return takesClassless && (!ingress.status?.loadBalancer?.ingress?.length || manages(ingress, "status"));
  };
}

/** Labels the controller's own Services and their EndpointSlices. */
export const SERVICE_LABEL = "kubun.dev/gateway-service";
