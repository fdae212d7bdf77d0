import type * as admission from "../../gen/admissionregistration/v1.ts";
import type { Rules } from "../model/kind.ts";
import { webhookDefaults, webhookTable } from "./webhook.ts";

export const validatingWebhookConfiguration: Rules<admission.ValidatingWebhookConfiguration> = {
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  bumpGenerationOnEmptyValue: true,
  generation: ["webhooks"],
  defaults: (c) => c.webhooks?.forEach(webhookDefaults),
  table: webhookTable,
};
