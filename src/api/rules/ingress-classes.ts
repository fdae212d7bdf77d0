// Which Ingresses kubun's controller serves, and why it leaves the others alone.
import type * as networking from "../gen/networking/v1.ts";
import type { KubeObject } from "../object.ts";

export const CONTROLLER = "kubun.dev/gateway";
/** The name of both the IngressClass and the GatewayClass. */
export const CLASS_NAME = "kubun";
export const FIELD_MANAGER = "kubun-gateway";
const DEFAULT_CLASS = "ingressclass.kubernetes.io/is-default-class";
const CLASS_ANNOTATION = "kubernetes.io/ingress.class";

/** Whether this controller manages fields of the object, or of a subresource of it. */
export const isManagedByGateway = ({ metadata }: KubeObject, subresource = ""): boolean =>
  metadata.managedFields?.some(
    (entry) => entry.manager === FIELD_MANAGER && (entry.subresource ?? "") === subresource,
  ) === true;

export const classNameOf = ({ metadata, spec }: networking.Ingress): string | undefined =>
  metadata.annotations?.[CLASS_ANNOTATION] ?? spec?.ingressClassName;

/**
 * Returns a predicate for the Ingresses to serve. kubun never marks its class as the default,
 * because that would write the class into new Ingresses permanently. Instead it serves Ingresses
 * without a class as long as no other controller has an IngressClass or has published an address.
 * @param adopted other class names to serve, such as nginx, while no IngressClass has that name.
 *   kubun does not create these IngressClasses, because installing the real controller would then
 *   fail.
 */
export function ingressFilter(
  classes: readonly networking.IngressClass[],
  adopted: readonly string[] = [],
): (ingress: networking.Ingress) => boolean {
  const own = classes.filter(({ spec }) => spec?.controller === CONTROLLER);
  const names = new Set(own.map(({ metadata }) => metadata.name));
  for (const name of adopted)
    if (!classes.some(({ metadata }) => metadata.name === name)) names.add(name);
  const defaults = classes.filter(
    ({ metadata }) => metadata.annotations?.[DEFAULT_CLASS] === "true",
  );
  const takesClassless =
    own.length > 0 &&
    (defaults.length > 0 ? defaults : classes).every((each) => own.includes(each));
  return (ingress) => {
    const name = classNameOf(ingress);
    if (name !== undefined) return names.has(name);
    return (
      takesClassless &&
      (!ingress.status?.loadBalancer?.ingress?.length || isManagedByGateway(ingress, "status"))
    );
  };
}

/** The cause and the remedy for an Ingress that kubun does not serve, and that has no address. */
export function unservedReason(
  ingress: networking.Ingress,
  classes: readonly networking.IngressClass[],
): { message: string; isCertain: boolean } {
  const name = classNameOf(ingress);
  const useOurs = `set ingressClassName: ${CLASS_NAME}`;
  const owner = classes.find(({ metadata }) => metadata.name === name)?.spec?.controller;
  if (owner)
    return {
      message: `The controller ${owner} has published no address. If it is not running, start it or ${useOurs}`,
      isCertain: false,
    };
  const certain = (message: string) => ({ message, isCertain: true });
  if (name !== undefined && name !== CLASS_NAME)
    return certain(
      `The IngressClass ${name} does not exist. Install its controller, ${useOurs}, or run kubun up --name NAME --ingress-class ${name}`,
    );
  if (!classes.some(({ spec }) => spec?.controller === CONTROLLER))
    return certain(
      `The IngressClass ${CLASS_NAME} was deleted. Restart the cluster to create it again`,
    );
  const others = classes
    .flatMap(({ metadata, spec }) => (spec?.controller === CONTROLLER ? [] : metadata.name))
    .sort();
  return certain(
    `The Ingress has no class, so kubun leaves it to the controller of ${others.join(" or ")}. To have kubun serve it, ${useOurs}, or annotate that IngressClass with ${DEFAULT_CLASS}=true`,
  );
}
