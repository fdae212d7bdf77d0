import type { ValidatingWebhookConfiguration } from "../../../api/gen/admissionregistration/v1.ts";
import { checkStaticName, warnOfExcludedResources } from "../../admission/model/reserved.ts";
import type { Strategy } from "../../registry/registry.ts";

export const validatingWebhookConfiguration: Strategy<ValidatingWebhookConfiguration> = {
  // Loaded lazily, because most clusters have no webhooks.
  async validate(configuration, old, _subresource, context, gates) {
    const { checkWebhooks } = await import("../../admission/webhooks/check.ts");
    warnOfExcludedResources(configuration.webhooks, context, gates);
    return [
      ...checkWebhooks(configuration.webhooks ?? [], old?.webhooks, gates),
      ...checkStaticName(configuration, old, context, gates),
    ];
  },
};
