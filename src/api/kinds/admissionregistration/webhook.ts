// Rules shared by validating and mutating webhook configurations.
import type * as admission from "../../gen/admissionregistration/v1.ts";
import { age, ageColumn, name, nameColumn, number, type Printer } from "../../printers/column.ts";

export function webhookDefaults(w: admission.ValidatingWebhook | admission.MutatingWebhook): void {
  w.failurePolicy ??= "Fail";
  w.matchPolicy ??= "Equivalent";
  w.namespaceSelector ??= {};
  w.objectSelector ??= {};
  w.timeoutSeconds ??= 10;
  if (w.clientConfig?.service) w.clientConfig.service.port ??= 443;
  for (const r of w.rules ?? []) r.scope ??= "*";
}

export const webhookTable: Printer<
  admission.ValidatingWebhookConfiguration | admission.MutatingWebhookConfiguration
> = {
  columns: [nameColumn, number("Webhooks"), ageColumn],
  cells: (c) => [name(c), c.webhooks?.length ?? 0, age(c)],
};

/** Defaults the match resources of policies and their bindings. */
export function matchDefaults(match: admission.MatchResources | undefined): void {
  if (!match) return;
  match.matchPolicy ??= "Equivalent";
  match.namespaceSelector ??= {};
  match.objectSelector ??= {};
  for (const rule of [...(match.resourceRules ?? []), ...(match.excludeResourceRules ?? [])])
    rule.scope ??= "*";
}
