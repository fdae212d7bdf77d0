// Small charts that fail in a cluster. Most have the cause of a public report, which is named.
import {
  claimSpec,
  deployment,
  job,
  object,
  reading,
  service,
  template,
  workload,
} from "../../src/check/testing.ts";

export interface Case {
  readonly title: string;
  /** Text of the error that `kubun check` must print; absent for a sound chart. */
  readonly error?: string;
  readonly templates: readonly object[];
  /** The templates of the release that is upgraded. */
  readonly base?: readonly object[];
  /** Objects that the cluster has already. */
  readonly surroundings?: readonly object[];
}

export const NAMESPACE = "shop";

const web = (container: object = {}): object[] => [
  deployment("web", { container }),
  service("web"),
];

const database = (chart: string): object =>
  workload("StatefulSet", "db", {
    spec: {
      volumeClaimTemplates: [{ metadata: { name: "data", labels: { chart } }, spec: claimSpec() }],
    },
  });

const claim = (name: string): object =>
  object("v1/PersistentVolumeClaim", name, { spec: claimSpec() });

const widgets = object("apiextensions.k8s.io/v1/CustomResourceDefinition", "widgets.example.com", {
  spec: {
    group: "example.com",
    names: { kind: "Widget", plural: "widgets" },
    scope: "Namespaced",
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: "object", properties: { release: { type: "string" } } },
        },
      },
    ],
  },
});

export const cases: readonly Case[] = [
  { title: "A sound chart, with an upgrade", base: web(), templates: web({ image: "main:2" }) },
  {
    title: "A misspelled field",
    error: "imagePullPolicey",
    templates: web({ imagePullPolicey: "Always" }),
  },
  {
    title: "A removed API version",
    error: "no matches for kind",
    templates: [object("policy/v1beta1/PodDisruptionBudget", "web", { spec: { minAvailable: 1 } })],
  },
  // helm/helm#10869
  {
    title: "A number in a custom resource's string field",
    error: "string",
    surroundings: [widgets],
    templates: [object("example.com/v1/Widget", "web", { release: 2 })],
  },
  // yannh/kubeconform#132
  {
    title: "A selector that does not match the template",
    error: "does not match template",
    templates: [deployment("web", { spec: { template: template("other") } })],
  },
  // helm/helm#12031
  {
    title: "A port name of 16 characters",
    error: "no more than 15 characters",
    templates: web({ ports: [{ name: "metrics-internal", containerPort: 80 }] }),
  },
  // helm/helm#5836
  {
    title: "A label value with a `+`",
    error: "metadata.labels: Invalid value",
    templates: [deployment("web", { metadata: { labels: { build: "1.0+7" } } })],
  },
  // yannh/kubeconform#65
  {
    title: "A Service name with a `_`",
    error: "metadata.name: Invalid value",
    templates: [service("my_web")],
  },
  // jetstack/version-checker#140
  {
    title: "The upgrade changes a selector",
    error: "field is immutable",
    base: [deployment("web", { labels: { version: "v1" } })],
    templates: [deployment("web", { labels: { version: "v2" } })],
  },
  // helm/charts#7803
  {
    title: "The upgrade changes a label of `volumeClaimTemplates`",
    error: "updates to statefulset spec",
    base: [database("db-1")],
    templates: [database("db-2")],
  },
  {
    title: "The upgrade renames a PVC",
    error: "deletes this PVC",
    base: [claim("data")],
    templates: [claim("web-data")],
  },
  // carvel-dev/secretgen-controller#519
  {
    title: "Pod Security refuses the pods",
    error: "violates PodSecurity",
    surroundings: [
      object(
        "v1/Namespace",
        NAMESPACE,
        {},
        { labels: { "pod-security.kubernetes.io/enforce": "restricted" } },
      ),
    ],
    templates: web(),
  },
  {
    title: "A quota refuses the pods",
    error: "failed quota",
    surroundings: [
      object(
        "v1/ResourceQuota",
        "cpu",
        { spec: { hard: { "limits.cpu": "1" } } },
        { namespace: NAMESPACE },
      ),
    ],
    templates: web(),
  },
  {
    title: "A Secret lacks a key",
    error: "couldn't find key",
    templates: [
      object("v1/Secret", "db", { stringData: { user: "ann" } }),
      ...web(reading("db", "password")),
    ],
  },
  {
    title: "A pre-install hook needs the chart's ServiceAccount",
    error: 'serviceaccount "web" not found',
    templates: [
      object("v1/ServiceAccount", "web"),
      job("migrate", {
        metadata: { annotations: { "helm.sh/hook": "pre-install" } },
        pod: { serviceAccountName: "web" },
      }),
    ],
  },
];
