// The objects that install an operator in a cluster.
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { Deployment } from "../../api/gen/apps/v1.ts";
import type { Container, ResourceRequirements, Service } from "../../api/gen/core/v1.ts";
import type { PolicyRule } from "../../api/gen/rbac/v1.ts";
import { dns1035Label, dns1123Label } from "../../api/names.ts";
import type { KubeObject } from "../../api/object.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { checkArgument, checkOptions, type OptionRules } from "../check-arguments.ts";
import { type CustomResource, versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import { checkDeployable, type Operator } from "./definition.ts";
import {
  CERTIFICATE_DIRECTORY,
  clusterNameOf,
  HEALTH_ADDRESS,
  hooksOf,
  type Identity,
  INSTALLATION_LABEL,
  INSTALLATION_VARIABLE,
  isOwnHook,
  KEY_PREFIX,
  MOUNTED_VARIABLE,
  pathOf,
  serviceNameOf,
  WEBHOOK_PORT,
} from "./layout.ts";
import { rulesByNamespace } from "./permissions.ts";
import { clientConfigOf, configurationsOf } from "./webhook-configurations.ts";

/** The options of `manifestsOf`. */
export interface OperatorManifestOptions {
  /** The name of the operator's client, which also names its Deployment and ServiceAccount. */
  name: string;
  /** An image whose command runs the operator. */
  image: string;
  /** Default "default". */
  namespace?: string;
  /** Adds that Namespace, so that a deletion of the manifests deletes all that it holds. */
  createNamespace?: boolean;
  /** Default 1. One replica reconciles, and all of them serve the webhooks. */
  replicas?: number;
  resources?: ResourceRequirements;
  env?: Readonly<Record<string, string>>;
  /** A TLS Secret for NAME-webhooks.NAMESPACE.svc. By default, the operator makes a certificate. */
  certificateSecret?: string;
}

/** A List, which `kubectl apply` and `applyManifests` take as it is. */
export interface OperatorManifests {
  apiVersion: "v1";
  kind: "List";
  items: KubeObject[];
}

const BUILT_IN_NAMESPACES = ["default", "kube-node-lease", "kube-public", "kube-system"];

type Settings = OperatorManifestOptions & Identity;
type Operators = readonly Operator<KubeObject>[];

const optionRules = (): OptionRules<OperatorManifestOptions> => ({
  types: {
    name: "string",
    image: "string",
    namespace: "string",
    createNamespace: "boolean",
    replicas: "number",
    resources: "object",
    env: "object",
    certificateSecret: "string",
  },
  isClosed: true,
});

function settingsOf(options: OperatorManifestOptions): Settings {
  checkOptions("manifestsOf", options, optionRules());
  checkArgument("manifestsOf", "name", options?.name, "string");
  checkArgument("manifestsOf", "image", options.image, "string");
  const settings = { ...options, namespace: options.namespace ?? "default" };
  if (dns1035Label(settings.name).length + dns1035Label(serviceNameOf(settings)).length > 0)
    throw new TypeError(
      `manifestsOf: name must be like "backup-operator", with at most 54 characters: got ${JSON.stringify(settings.name)}`,
    );
  const [problem] = dns1123Label(settings.namespace);
  if (problem) throw new TypeError(`manifestsOf: namespace: ${problem}`);
  return settings;
}

function checkOperators(operators: Operators): void {
  if (operators.length === 0) throw new TypeError("manifestsOf: pass at least one operator");
  for (const operator of operators) checkDeployable(operator);
  const paths = operators.flatMap((operator) =>
    hooksOf(operator)
      .filter(isOwnHook)
      .map((hook) => pathOf(operator, hook)),
  );
  const repeated = paths.find((path, i) => paths.indexOf(path) < i);
  if (repeated) throw new TypeError(`manifestsOf: two operators have the webhook ${repeated}`);
}

/** The CRDs of the kinds that are reconciled or owned. Watched kinds belong to other programs. */
function definitionsOf(operators: Operators, settings: Settings): CustomResourceDefinition[] {
  const definitions = new Map<string, CustomResourceDefinition>();
  for (const owned of operators.flatMap(({ owns = [] }) => owns))
    if (versionsOf(owned).length === 1)
      definitions.set(qualifiedResource(owned), (owned as CustomResource<KubeObject>).crd);
  for (const operator of operators) {
    if (versionsOf(operator.of).length === 0) continue;
    const crd = structuredClone((operator.of as CustomResource<KubeObject>).crd);
    const webhook = crd.spec.conversion?.webhook;
    if (webhook) webhook.clientConfig = clientConfigOf(operator, "convert", settings);
    definitions.set(qualifiedResource(operator.of), crd);
  }
  return [...definitions.values()];
}

function roleAndBinding(scope: string, rules: PolicyRule[], settings: Settings): KubeObject[] {
  const { name, namespace } = settings;
  const apiGroup = "rbac.authorization.k8s.io";
  const kind = scope ? "Role" : "ClusterRole";
  const metadata = { name: clusterNameOf(settings), ...(scope && { namespace: scope }) };
  const objects = [
    { apiVersion: `${apiGroup}/v1`, kind, metadata, rules },
    {
      apiVersion: `${apiGroup}/v1`,
      kind: `${kind}Binding`,
      metadata,
      roleRef: { apiGroup, kind, name: metadata.name },
      subjects: [{ kind: "ServiceAccount", name, namespace }],
    },
  ];
  return objects;
}

/**
 * A label for each webhook and version. During a rollout, the Service thus selects the old replicas
 * only if they serve all that the new ones do.
 */
function podLabelsOf(operators: Operators, { name }: Settings): Record<string, string> {
  const served = operators.flatMap((operator) => [
    ...hooksOf(operator).flatMap((hook) => (hook === "remove" ? [] : pathOf(operator, hook))),
    ...versionsOf(operator.of).map(
      (version) => `${qualifiedResource(operator.of)}/${version.name}`,
    ),
  ]);
  const labels = served.map((each) => [KEY_PREFIX + fnv32a(each).toString(16), "served"]);
  return { app: name, ...Object.fromEntries(labels) };
}

const serviceOf = (operators: Operators, settings: Settings): Service => ({
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: serviceNameOf(settings), namespace: settings.namespace },
  spec: {
    selector: podLabelsOf(operators, settings),
    ports: [{ name: "webhooks", port: 443, targetPort: WEBHOOK_PORT }],
  },
});

function healthPortOf(operators: Operators): number {
  const { healthAddress = HEALTH_ADDRESS } = operators.find((each) => each.healthAddress) ?? {};
  const port = /^(?:0\.0\.0\.0|\[::\])?:(\d+)$/.exec(healthAddress)?.[1];
  if (port) return Number(port);
  throw new TypeError(
    `manifestsOf: the kubelet cannot probe the healthAddress ${healthAddress}: use one like ":8080"`,
  );
}

function deploymentOf(operators: Operators, settings: Settings, hasWebhooks: boolean): Deployment {
  const { name, namespace, image, replicas, certificateSecret } = settings;
  const env = {
    ...settings.env,
    [INSTALLATION_VARIABLE]: `${namespace}/${name}`,
    ...(certificateSecret && { [MOUNTED_VARIABLE]: "true" }),
  };
  const container: Container = {
    name: "operator",
    image,
    env: Object.entries(env).map(([variable, value]) => ({ name: variable, value })),
    ports: [{ name: "metrics", containerPort: healthPortOf(operators) }],
    resources: settings.resources ?? { requests: { cpu: "10m", memory: "64Mi" } },
    livenessProbe: { httpGet: { path: "/healthz", port: "metrics" }, timeoutSeconds: 5 },
    readinessProbe: {
      httpGet: { path: "/readyz", port: "metrics" },
      periodSeconds: 2,
      timeoutSeconds: 5,
    },
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
    volumeMounts: [{ name: "tmp", mountPath: "/tmp" }],
  };
  if (hasWebhooks) {
    container.ports!.push({ name: "webhooks", containerPort: WEBHOOK_PORT });
    // The API server calls a terminating pod until it has seen the new endpoints.
    container.lifecycle = { preStop: { sleep: { seconds: 3 } } };
  }
  const mounted = certificateSecret ? [{ secretName: certificateSecret }] : [];
  if (certificateSecret)
    container.volumeMounts!.push({ name: "certificate", mountPath: CERTIFICATE_DIRECTORY });
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name, namespace },
    spec: {
      // Unless it is given, an apply must not conflict with `kubectl scale`.
      replicas,
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: podLabelsOf(operators, settings) },
        spec: {
          serviceAccountName: name,
          securityContext: {
            runAsNonRoot: true,
            runAsUser: 65532,
            runAsGroup: 65532,
            seccompProfile: { type: "RuntimeDefault" },
          },
          containers: [container],
          volumes: [
            { name: "tmp", emptyDir: {} },
            ...mounted.map((secret) => ({ name: "certificate", secret })),
          ],
        },
      },
    },
  };
}

/**
 * Returns everything that runs an operator in a cluster: its CRDs, ServiceAccount, RBAC rules,
 * Deployment and webhooks. `cluster.install` takes the result in a test.
 * @param operator or all the operators of one program
 * @throws TypeError for an invalid operator or option
 */
export function manifestsOf<T extends KubeObject>(
  // biome-ignore lint/suspicious/noExplicitAny: each operator has its own kind
  operator: Operator<T> | readonly Operator<any>[],
  options: OperatorManifestOptions,
): OperatorManifests {
  const operators = [operator].flat() as Operators;
  checkOperators(operators);
  const settings = settingsOf(options);
  const { name, namespace, certificateSecret } = settings;
  const hasWebhooks = operators.some((each) => hooksOf(each).length > 0);
  const rules = rulesByNamespace(operators, settings, Boolean(certificateSecret));
  const definitions = definitionsOf(operators, settings);
  const hasNamespace = settings.createNamespace && !BUILT_IN_NAMESPACES.includes(namespace);
  const parts: KubeObject[] = [
    ...(hasNamespace
      ? [{ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } }]
      : []),
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { name, namespace } },
    ...[...rules].flatMap(([scope, ofScope]) => roleAndBinding(scope, ofScope, settings)),
  ];
  // The operator fills it. Because it exists, the operator needs no permission to create Secrets.
  if (hasWebhooks && !certificateSecret)
    parts.push({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { name: serviceNameOf(settings), namespace },
    });
  if (hasWebhooks) parts.push(serviceOf(operators, settings));
  parts.push(deploymentOf(operators, settings, hasWebhooks));
  const labels = { [INSTALLATION_LABEL]: name };
  const objects = [
    ...definitions,
    ...parts.map((part) => ({ ...part, metadata: { ...part.metadata, labels } })),
  ];
  const canHaveWebhooks = hasWebhooks || operators.some(({ of }) => versionsOf(of).length > 0);
  // kubectl deletes in this order too: first the CRDs, and last what guards the other objects.
  const items = [
    ...objects,
    ...(canHaveWebhooks ? configurationsOf(operators, { ...settings, objects }) : []),
  ];
  return { apiVersion: "v1", kind: "List", items: JSON.parse(JSON.stringify(items)) };
}
