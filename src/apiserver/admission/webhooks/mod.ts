// The MutatingAdmissionWebhook and ValidatingAdmissionWebhook plugins.
import type { KubeObject } from "../../../api/object.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "../model/admission.ts";
import type { Manifests } from "../model/configuration.ts";

const GROUP = "admissionregistration.k8s.io";

const byName = (a: KubeObject, b: KubeObject) => (a.metadata.name! < b.metadata.name! ? -1 : 1);

/**
 * Lists the webhook configurations that may match a request, in call order.
 * Only webhooks from static manifests apply to admission configurations. Otherwise a faulty webhook could block its own deletion.
 */
function configurations(request: AdmissionRequest, source: AdmissionSource, kind: string, manifests: Manifests | undefined): KubeObject[] {
  const stored = request.kind.group === GROUP ? [] : [...source.list(GROUP, `${kind.toLowerCase()}s`)];
  stored.sort(byName);
  if (!manifests) return stored;
  const all =
    manifests.order === "StaticLast" ? [...stored, ...manifests.objectsOfKind(kind)] : [...manifests.objectsOfKind(kind), ...stored];
  return manifests.order === "ByName" ? all.sort(byName) : all;
}

export const mutatingAdmissionWebhook: AdmissionPluginFactory = (source, _settings, configured) => ({
  async admit(request) {
    const found = configurations(request, source, "MutatingWebhookConfiguration", configured.MutatingAdmissionWebhook);
    // Loaded lazily, because most clusters have no webhooks.
    if (found.length === 0) return;
    const calls = (await import("./mutate.ts")).mutate(request, found, source);
    return request.context.waitTracker?.track(calls) ?? calls;
  },
});

export const validatingAdmissionWebhook: AdmissionPluginFactory = (source, _settings, configured) => ({
  async validate(request) {
    const found = configurations(request, source, "ValidatingWebhookConfiguration", configured.ValidatingAdmissionWebhook);
    if (found.length === 0) return;
    const calls = (await import("./validate.ts")).validate(request, found, source);
    await (request.context.waitTracker?.track(calls) ?? calls);
  },
});
