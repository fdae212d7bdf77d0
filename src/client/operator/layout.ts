// The names, ports and paths on which an operator and its manifests agree.
import type { KubeObject } from "../../api/object.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import type { Installation } from "../installation.ts";
import type { Operator } from "./definition.ts";

/** Set in the operator's pod to NAMESPACE/NAME. */
export const INSTALLATION_VARIABLE = "KUBUN_OPERATOR";
/** Set if the pod has a certificate in `CERTIFICATE_DIRECTORY`. */
export const MOUNTED_VARIABLE = "KUBUN_OPERATOR_MOUNTED_CERTIFICATE";
export const CERTIFICATE_DIRECTORY = "/var/run/secrets/webhooks";
export const WEBHOOK_PORT = 9443;
export const HEALTH_ADDRESS = ":8080";

export type Identity = Pick<Installation, "name" | "namespace">;
export type Hook = "convert" | "default" | "validate";

/** The name of the Service, and of the Secret with its certificate. */
export const serviceNameOf = ({ name }: Identity): string => `${name}-webhooks`;

/** The name of cluster-scoped objects, which installations in two namespaces must not share. */
export const clusterNameOf = ({ name, namespace }: Identity): string => `${name}.${namespace}`;

export function hooksOf(operator: Operator<KubeObject>): Hook[] {
  const admission = (["default", "validate"] as const).filter(
    (hook) => typeof operator[hook] === "function",
  );
  return versionsOf(operator.of).length > 1 ? ["convert", ...admission] : admission;
}

/** An admission path has the version, so that during a rollout no replica gets another's type. */
export const pathOf = ({ of }: Operator<KubeObject>, hook: Hook): string =>
  `/${hook}/${qualifiedResource(of)}${hook === "convert" ? "" : `/${of.version}`}`;
