// The MutatingAdmissionWebhook and ValidatingAdmissionWebhook plugins.
import type { KubeObject } from "../../../api/object.ts";
import type { AdmissionRequest } from "../../registry/registry.ts";
import type { AdmissionPluginFactory, AdmissionSource } from "../model/admission.ts";
import type { WebhookSettings } from "../model/configuration.ts";

const GROUP = "admissionregistration.k8s.io";

const byName = (a: KubeObject, b: KubeObject) => (a.metadata.name! < b.metadata.name! ? -1 : 1);

/**
 * Lists the webhook configurations that may match a request, in call order.
 * Only webhooks from static manifests apply to admission configurations. Otherwise a faulty webhook
 * could block its own deletion.
 */
function configurations(
  request: AdmissionRequest,
  source: AdmissionSource,
  kind: string,
  settings: WebhookSettings | undefined,
): KubeObject[] {
  const stored =
    request.kind.group === GROUP ? [] : [...source.list(GROUP, `${kind.toLowerCase()}s`)];
  stored.sort(byName);
  if (!settings?.objectsOfKind) return stored;
  const manifests = settings.objectsOfKind(kind);
  const all =
    settings.order === "StaticLast" ? [...stored, ...manifests] : [...manifests, ...stored];
  return settings.order === "ByName" ? all.sort(byName) : all;
}

/** Each of the two plugins has credentials of its own. */
function withCredentials(
  source: AdmissionSource,
  { credentials }: WebhookSettings = {},
): AdmissionSource {
  if (!credentials) return source;
  return {
    ...source,
    callWebhook: (address, body, seconds) =>
      source.callWebhook(address, body, seconds, credentials),
  };
}

/** Counts the time of webhook calls as waiting. */
const tracked = <T>({ context }: AdmissionRequest, calls: Promise<T>): Promise<T> =>
  context.waitTracker?.track(calls) ?? calls;

export const mutatingAdmissionWebhook: AdmissionPluginFactory = (
  source,
  _settings,
  configured,
) => ({
  admit(request) {
    const found = configurations(
      request,
      source,
      "MutatingWebhookConfiguration",
      configured.MutatingAdmissionWebhook,
    );
    // Loaded lazily, because most clusters have no webhooks.
    if (found.length === 0) return;
    return import("./mutate.ts").then(({ mutate }) =>
      tracked(
        request,
        mutate(request, found, withCredentials(source, configured.MutatingAdmissionWebhook)),
      ),
    );
  },
});

export const validatingAdmissionWebhook: AdmissionPluginFactory = (
  source,
  _settings,
  configured,
) => ({
  validate(request) {
    const found = configurations(
      request,
      source,
      "ValidatingWebhookConfiguration",
      configured.ValidatingAdmissionWebhook,
    );
    if (found.length === 0) return;
    return import("./validate.ts").then(({ validate }) =>
      tracked(
        request,
        validate(request, found, withCredentials(source, configured.ValidatingAdmissionWebhook)),
      ),
    );
  },
});
