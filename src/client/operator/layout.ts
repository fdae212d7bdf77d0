// The names, ports and paths on which an operator and its manifests agree.
import kinds from "../../api/gen/kinds.json" with { type: "json" };
import type { KubeObject } from "../../api/object.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import type { Installation } from "../installation.ts";
import type { Collection } from "../resources.ts";
import type { Operator } from "./definition.ts";

/** Set in the operator's pod to NAMESPACE/NAME. */
export const INSTALLATION_VARIABLE = "KUBUN_OPERATOR";
/** Set if the pod has a certificate in `CERTIFICATE_DIRECTORY`. */
export const MOUNTED_VARIABLE = "KUBUN_OPERATOR_MOUNTED_CERTIFICATE";
/** Set to leave the Lease to a copy on the author's machine. */
export const WEBHOOKS_ONLY_VARIABLE = "KUBUN_OPERATOR_WEBHOOKS_ONLY";
export const CERTIFICATE_DIRECTORY = "/var/run/secrets/webhooks";
export const WEBHOOK_PORT = 9443;
export const HEALTH_ADDRESS = ":8080";
/** The most that the API server allows a webhook. */
export const REMOVAL_TIMEOUT_SECONDS = 30;

export const KEY_PREFIX = "operator.kubun.dev/";
/** Has the operator's name, on the objects that it needs to run. */
export const INSTALLATION_LABEL = `${KEY_PREFIX}installation`;

export type Identity = Pick<Installation, "name" | "namespace">;
/**
 * "protect" refuses the objects that a version cannot show, "apply" corrects or refuses an edit
 * before anything converts it, and "remove" delays a deletion.
 */
export type Hook = "convert" | "protect" | "apply" | "default" | "validate" | "remove";

/** The name of the Service, and of the Secret with its certificate. */
export const serviceNameOf = ({ name }: Identity): string => `${name}-webhooks`;

/** The name of cluster-scoped objects, which installations in two namespaces must not share. */
export const clusterNameOf = ({ name, namespace }: Identity): string => `${name}.${namespace}`;

export const builtinKindOf = (of: Collection): { subresources: string[] } | undefined =>
  kinds.find(({ group, plural }) => group === of.group && plural === of.resource);

export function hooksOf(operator: Operator<KubeObject>): Hook[] {
  const { length } = versionsOf(operator.of);
  const needs: Record<Hook, boolean> = {
    convert: length > 1,
    protect: length > 1,
    apply: length > 1,
    default: typeof operator.default === "function",
    validate: typeof operator.validate === "function",
    remove: length > 1 || (length > 0 && Boolean(operator.finalize)),
  };
  return (Object.keys(needs) as Hook[]).filter((hook) => needs[hook]);
}

/** Whether writes fail while no pod serves the operator's webhooks. */
export const isInWritePath = (operator: Operator<KubeObject>): boolean =>
  hooksOf(operator).some((hook) => hook !== "remove");

/** Whether the hook calls a function of the operator itself, and not of its kind. */
export const isOwnHook = (hook: Hook): boolean => hook === "default" || hook === "validate";

/** The path of an own hook has the version, so that during a rollout no replica gets another's type. */
export const pathOf = ({ of }: Operator<KubeObject>, hook: Hook): string =>
  `/${hook}/${qualifiedResource(of)}${isOwnHook(hook) ? `/${of.version}` : ""}`;
