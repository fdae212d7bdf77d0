// The objects that make the API server call an operator's webhooks.
import type { WebhookClientConfig } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Hook, type Identity, serviceNameOf } from "./layout.ts";

export const kindOfHook = {
  convert: "apiextensions.k8s.io/v1/CustomResourceDefinition",
  default: "admissionregistration.k8s.io/v1/MutatingWebhookConfiguration",
  apply: "admissionregistration.k8s.io/v1/MutatingWebhookConfiguration",
  validate: "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration",
  protect: "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration",
  remove: "admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration",
} as const satisfies Record<Hook, string>;

/** A CRD or a webhook configuration. */
export interface Caller extends KubeObject {
  spec?: { conversion?: { webhook?: { clientConfig?: WebhookClientConfig } } };
  webhooks?: { clientConfig: WebhookClientConfig }[];
}

/** Each clientConfig that names this operator's Service, after its JSON pointer. */
export function ownConfigsOf(
  { spec, webhooks }: Caller,
  identity: Identity,
): [string, WebhookClientConfig][] {
  const all: [string, WebhookClientConfig][] = webhooks?.map(({ clientConfig }, i) => [
    `/webhooks/${i}/clientConfig`,
    clientConfig,
  ]) ?? [["/spec/conversion/webhook/clientConfig", spec?.conversion?.webhook?.clientConfig ?? {}]];
  return all.filter(
    ([, { service }]) =>
      service?.name === serviceNameOf(identity) && service.namespace === identity.namespace,
  );
}
