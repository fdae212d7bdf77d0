import type * as admission from "../../gen/admissionregistration/v1.ts";
import type { Rules } from "../model/kind.ts";
import { webhookDefaults, webhookTable } from "./webhook.ts";

export const mutatingWebhookConfiguration: Rules<admission.MutatingWebhookConfiguration> = {
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  bumpGenerationOnEmptyValue: true,
  generation: ["webhooks"],
  defaults(c) {
    for (const w of c.webhooks ?? []) {
      webhookDefaults(w);
      w.reinvocationPolicy ??= "Never";
    }
  },
  table: webhookTable,
};
