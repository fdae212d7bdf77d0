// The user's extensions of the API that do not answer: admission webhooks and aggregated APIs.

import type * as admission from "../../api/gen/admissionregistration/v1.ts";
import type * as apiregistration from "../../api/gen/apiregistration/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { builtin, endpointSlices, pods, services } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { type Problem, problem } from "../model/problems.ts";
import { dryRun, samplePod } from "./dry-run.ts";
import { find, fromCache, PROBE_TIMEOUT } from "./probes.ts";

const labels = { "app.kubernetes.io/name": "kubun-status" };

/** Other objects that webhooks often check. Each is tried only if a webhook's rules name it. */
const otherSamples: readonly [Target, object][] = [
  [
    builtin("apps/v1/Deployment"),
    {
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: samplePod.spec },
      },
    },
  ],
  [
    builtin("networking.k8s.io/v1/Ingress"),
    { spec: { rules: [{ host: "kubun-status.invalid" }] } },
  ],
  [services, { spec: { clusterIP: "None" } }],
  [builtin("v1/ConfigMap"), {}],
  [builtin("v1/Secret"), {}],
];

export interface Webhook extends admission.ValidatingWebhook {
  /** The kind and name of its configuration. */
  owner: string;
}

export async function listWebhooks(api: ApiTransport): Promise<Webhook[]> {
  const kinds = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"] as const;
  const lists = kinds.map(async (kind) => {
    const { items } = await api.list<admission.ValidatingWebhookConfiguration>(
      builtin(`admissionregistration.k8s.io/v1/${kind}`),
      fromCache,
    );
    return items.flatMap(({ metadata, webhooks = [] }) =>
      webhooks.map((webhook) => ({ ...webhook, owner: `${kind} ${metadata.name}` })),
    );
  });
  return (await Promise.all(lists)).flat();
}

/** This finds the dead webhooks of other resources and namespaces too, which a dry run misses. */
async function missingBackend(
  api: ApiTransport,
  { clientConfig, failurePolicy, rules }: Webhook,
): Promise<string | undefined> {
  if (!clientConfig.service || failurePolicy === "Ignore" || !rules?.length) return undefined;
  const { namespace, name, port = 443 } = clientConfig.service;
  const service = await find<core.Service>(api, { ...services, namespace, name }, fromCache);
  if (!service) return `its Service ${namespace}/${name} does not exist`;
  if (service.spec.externalName) return undefined;
  if (!service.spec.ports?.some((each) => each.port === port))
    return `its Service ${namespace}/${name} has no port ${port}`;
  const labelSelector = `kubernetes.io/service-name=${name}`;
  const { items } = await api.list<discovery.EndpointSlice>(
    { ...endpointSlices, namespace },
    { ...fromCache, labelSelector },
  );
  const hasEndpoint = items.some(({ endpoints }) =>
    endpoints?.some(({ conditions }) => conditions?.ready !== false),
  );
  return hasEndpoint ? undefined : `its Service ${namespace}/${name} has no ready endpoints`;
}

const hasRuleFor = ({ rules = [] }: Webhook, ...names: string[]): boolean =>
  rules.some(({ resources = [] }) => resources.some((name) => names.includes(name)));

/** An object that is at fault, and why. */
type Cause = [subject: string, why: string];

function causesOf(
  refusal: string | undefined,
  { resource }: Target,
  webhooks: readonly Webhook[],
): Cause[] {
  const request = `a dry run that creates ${resource}`;
  if (refusal === undefined) {
    const suspects = webhooks.filter((each) => hasRuleFor(each, resource, "*", "*/*"));
    const owners = [...new Set(suspects.map(({ owner }) => owner))].join(" or ");
    return owners ? [[owners, `${request} got no answer within ${PROBE_TIMEOUT / 1000} s`]] : [];
  }
  if (/failed to configure (policy|binding)|compilation (error|failed)/.test(refusal))
    return [["an admission policy", refusal]];
  return webhooks
    .filter(({ name }) => refusal.includes(`failed calling webhook "${name}"`))
    .map(({ owner }) => [owner, `${request} got: ${refusal}`]);
}

/** @param mayCreate false where a dry run would use up a fault that a test has injected */
export async function admissionProblems(api: ApiTransport, mayCreate: boolean): Promise<Problem[]> {
  const webhooks = await listWebhooks(api);
  const checked = otherSamples.filter(([{ resource }]) =>
    webhooks.some((each) => hasRuleFor(each, resource)),
  );
  const samples: [Target, object][] = mayCreate ? [[pods, samplePod], ...checked] : [];
  const found = await Promise.all([
    ...samples.map(async ([target, fields]) => {
      const object = { ...fields, metadata: samplePod.metadata };
      const refusal = await dryRun(api, { ...target, namespace: "default" }, object);
      return causesOf(refusal, target, webhooks);
    }),
    ...webhooks.map(async (webhook): Promise<Cause[]> => {
      const why = await missingBackend(api, webhook);
      return why ? [[webhook.owner, why]] : [];
    }),
  ]);
  return Array.from(new Map(found.flat()), ([subject, cause]) =>
    problem("AdmissionFailing", subject, cause),
  );
}

export async function apiServiceProblems(api: ApiTransport): Promise<Problem[]> {
  const { items } = await api.list<apiregistration.APIService>(
    builtin("apiregistration.k8s.io/v1/APIService"),
    fromCache,
  );
  return items.flatMap((service) => {
    const available = condition(service, "Available");
    return available?.status === "False"
      ? problem("ApiServiceUnavailable", service.metadata.name!, available.message)
      : [];
  });
}
