// MutatingAdmissionWebhook and ValidatingAdmissionWebhook: programs of the
// cluster's users that change or refuse what is written.
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionSource, MakePlugin } from "../model/admission.ts";

const GROUP = "admissionregistration.k8s.io";

/** The configurations that a request may be for. What decides about admission is never decided about by webhooks, or a wrong one could not be taken away. */
function configurations({ kind }: AdmissionRequest, source: AdmissionSource, plural: string) {
  if (kind.group === GROUP) return [];
  return [...source.list(GROUP, plural)];
}

export const mutatingAdmissionWebhook: MakePlugin = (source) => ({
  async admit(request) {
    const found = configurations(request, source, "mutatingwebhookconfigurations");
    // Most clusters have none, and do without the code.
    if (found.length === 0) return;
    const calls = (await import("./mutate.ts")).mutate(request, found, source);
    return request.context.waits?.during(calls) ?? calls;
  },
});

export const validatingAdmissionWebhook: MakePlugin = (source) => ({
  async validate(request) {
    const found = configurations(request, source, "validatingwebhookconfigurations");
    if (found.length === 0) return;
    const calls = (await import("./validate.ts")).validate(request, found, source);
    await (request.context.waits?.during(calls) ?? calls);
  },
});
