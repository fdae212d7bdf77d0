// Configuration files, and the scenarios that run under each.
import { hasChange } from "../setup.ts";
import { accessReviews, contextUser, credentials, webhookUsers } from "./credentials.ts";
import { nodeIdentity } from "./node-identity.ts";
import {
  defaults,
  events,
  exempt,
  images,
  limited,
  namespaces,
  nodes,
  others,
  owners,
  selectors,
  tolerations,
} from "./optional.ts";
import type { Configuration } from "./programs.ts";
import type { Scenario } from "./trial.ts";

const admissionFile = (plugins: Readonly<Record<string, object>>): object => ({
  apiVersion: "apiserver.config.k8s.io/v1",
  kind: "AdmissionConfiguration",
  plugins: Object.entries(plugins).map(([name, configuration]) => ({ name, configuration })),
});

const podSecurityFile = (fields: object): object => ({
  apiVersion: "pod-security.admission.config.k8s.io/v1",
  kind: "PodSecurityConfiguration",
  ...fields,
});

const tolerationsFile = (fields: object): object => ({
  apiVersion: "podtolerationrestriction.admission.k8s.io/v1alpha1",
  kind: "Configuration",
  ...fields,
});

const webhookFile = (kubeConfigFile: string): object => ({
  apiVersion: "apiserver.config.k8s.io/v1",
  kind: "WebhookAdmissionConfiguration",
  kubeConfigFile,
});

const imagePolicy = (dir: string, more?: object): object => ({
  imagePolicy: { kubeConfigFile: `${dir}/images`, retryBackoff: 1, ...more },
});

const imagesKubeconfig = ({ port, ca }: { port: number; ca: string }): object => ({
  clusters: [
    {
      name: "a",
      cluster: {
        server: `https://127.0.0.1:${port}/images`,
        "certificate-authority-data": btoa(ca),
      },
    },
  ],
  contexts: [{ name: "a", context: { cluster: "a" } }],
  "current-context": "a",
});

const nodeSelectorsFile = {
  podNodeSelectorPluginConfig: {
    clusterDefaultNodeSelector: "zone=a",
    selectors: "zone=a, disk=ssd",
  },
};

type Suite = readonly [Configuration, Readonly<Record<string, Scenario>>];

export const suites: Readonly<Record<string, Suite>> = {
  "with limits and exemptions": [
    {
      plugins: [
        "DenyServiceExternalIPs",
        "EventRateLimit",
        "LimitPodHardAntiAffinityTopology",
        "NodeRestriction",
        "OwnerReferencesPermissionEnforcement",
      ],
      gates: { PodTopologyLabelsAdmission: true },
      files: () => ({
        admission: admissionFile({
          EventRateLimit: {
            apiVersion: "eventratelimit.admission.k8s.io/v1alpha1",
            kind: "Configuration",
            limits: [{ type: "Namespace", qps: 1, burst: 1 }],
          },
          PodSecurity: podSecurityFile({
            defaults: {
              enforce: "",
              warn: "restricted",
              "warn-version": "v1.25",
              audit: "baseline",
            },
            exemptions: {
              namespaces: ["exempt", "exempt-2"],
              usernames: ["trusted"],
              runtimeClasses: ["sandbox"],
            },
          }),
          ResourceQuota: {
            apiVersion: "resourcequota.admission.k8s.io/v1beta1",
            kind: "Configuration",
            limitedResources: [
              { resource: "persistentvolumeclaims", matchContains: ["k8s.io/requests.storage"] },
              {
                resource: "pods",
                matchContains: ["requests.ephemeral-storage"],
                matchScopes: [
                  {
                    scopeName: "PriorityClass",
                    operator: "In",
                    values: ["system-cluster-critical"],
                  },
                ],
              },
            ],
          },
        }),
      }),
    },
    { events, owners, nodes, exempt, defaults, limited, others },
  ],
  "with a file that has no kind": [
    {
      plugins: [
        "AlwaysPullImages",
        "ImagePolicyWebhook",
        "NamespaceAutoProvision",
        "PodNodeSelector",
      ],
      disabledPlugins: ["Priority"],
      files: ({ dir, hooks }) => ({
        admission: {
          ...imagePolicy(dir, { defaultAllow: true, denyTTL: -1 }),
          ...nodeSelectorsFile,
        },
        images: imagesKubeconfig(hooks),
      }),
    },
    { images, selectors, namespaces },
  ],
  "with a file for each plugin": [
    {
      plugins: ["ExtendedResourceToleration", "NamespaceExists", "PodTolerationRestriction"],
      disabledPlugins: ["NamespaceLifecycle"],
      files: () => ({
        admission: {
          apiVersion: "apiserver.k8s.io/v1alpha1",
          kind: "AdmissionConfiguration",
          plugins: [{ name: "PodTolerationRestriction", path: "tolerations" }],
        },
        tolerations: tolerationsFile({
          default: [{ key: "b", operator: "Exists" }],
          whitelist: [
            { operator: "Exists", effect: "NoExecute" },
            { key: "b", operator: "Exists" },
          ],
        }),
      }),
    },
    { tolerations, namespaces },
  ],
  "with credentials for webhooks": [
    {
      plugins: ["AlwaysAdmit", "NodeRestriction"],
      files: ({ dir, hooks }) => ({
        admission: admissionFile({
          MutatingAdmissionWebhook: webhookFile(`${dir}/users`),
          ValidatingAdmissionWebhook: {
            ...webhookFile(`${dir}/context`),
            ...(!hasChange("WebhookAdmissionV1Only") && {
              apiVersion: "apiserver.config.k8s.io/v1alpha1",
              kind: "WebhookAdmission",
            }),
          },
        }),
        users: webhookUsers(hooks),
        context: contextUser,
        token: 1234,
      }),
    },
    { credentials, "access-reviews": accessReviews, "node-identity": nodeIdentity },
  ],
};

const withPlugin = (name: string, configuration: object): Configuration => ({
  plugins: [name],
  files: () => ({ admission: admissionFile({ [name]: configuration }) }),
});

/** Neither server starts with these. */
export const invalidConfigurations: Readonly<Record<string, Configuration>> = {
  "an empty runtime class": withPlugin(
    "PodSecurity",
    podSecurityFile({ exemptions: { runtimeClasses: [""] } }),
  ),
  "a repeated user": withPlugin(
    "PodSecurity",
    podSecurityFile({ exemptions: { usernames: ["a", "a"] } }),
  ),
  "a misspelled mode": withPlugin(
    "PodSecurity",
    podSecurityFile({ defaults: { enforced: "baseline" } }),
  ),
  "a toleration without a key": withPlugin(
    "PodTolerationRestriction",
    tolerationsFile({ whitelist: [{ value: "a" }] }),
  ),
  "a relative kubeConfigFile": withPlugin("ValidatingAdmissionWebhook", webhookFile("users")),
  "no limits for Events": { plugins: ["EventRateLimit"] },
};
