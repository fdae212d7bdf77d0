// Which requests the API server sends to an operator's admission webhooks.
import type {
  MatchCondition,
  RuleWithOperations,
  ValidatingWebhook,
} from "../../api/gen/admissionregistration/v1.ts";
import type { WebhookClientConfig } from "../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { versionsOf } from "../custom-resource.ts";
import { qualifiedResource } from "../failed-requests.ts";
import type { Collection } from "../resources.ts";
import { kindOfHook } from "./callers.ts";
import type { Operator } from "./definition.ts";
import {
  builtinKindOf,
  clusterNameOf,
  type Hook,
  hooksOf,
  type Identity,
  INSTALLATION_LABEL,
  KEY_PREFIX,
  pathOf,
  REMOVAL_TIMEOUT_SECONDS,
  serviceNameOf,
} from "./layout.ts";

/** The subresources through which users change a spec. A pod's binding is the scheduler's. */
const SPEC_SUBRESOURCES: readonly string[] = ["scale", "resize", "ephemeralcontainers"];

export interface Installed extends Identity {
  /** The other objects of the manifests. */
  readonly objects: readonly KubeObject[];
  readonly certificateSecret?: string | undefined;
}

export const clientConfigOf = (
  operator: Operator<KubeObject>,
  hook: Hook,
  identity: Identity,
): WebhookClientConfig => ({
  service: {
    namespace: identity.namespace,
    name: serviceNameOf(identity),
    path: pathOf(operator, hook),
    port: 443,
  },
});

const isSentBy = (controller: string): string =>
  `request.userInfo.username in ['system:serviceaccount:kube-system:${controller}', 'system:kube-controller-manager']`;

const isOwnedBy = (kind: string, name: string): string =>
  `has(object.metadata.ownerReferences) && object.metadata.ownerReferences.exists(o, o.kind == '${kind}' && o.name == ${name})`;

const labelOf = (key: string): string => `object.metadata.?labels[?'${key}'].orValue('')`;

const HAS_KEPT_FIELDS = `object.metadata.?annotations.orValue({}).exists(key, key.startsWith('${KEY_PREFIX}'))`;

/** CEL for the objects that others make, and without which the operator's pod cannot be called. */
function dependentsOf(installed: Installed): Record<string, string | undefined> {
  const { name, certificateSecret } = installed;
  const service = serviceNameOf(installed);
  const replicaSet = `'${name}-' + ${labelOf("pod-template-hash")}`;
  return {
    configmaps: "request.name == 'kube-root-ca.crt'",
    endpoints: `request.name == '${service}'`,
    "endpointslices.discovery.k8s.io": `${isSentBy("endpointslice-controller")} && ${labelOf("kubernetes.io/service-name")} == '${service}'`,
    "leases.coordination.k8s.io": `request.name == '${name}'`,
    pods: `${isSentBy("replicaset-controller")} && ${isOwnedBy("ReplicaSet", replicaSet)} && object.spec.?serviceAccountName.orValue('') == '${name}'`,
    "replicasets.apps": `${isSentBy("deployment-controller")} && ${isOwnedBy("Deployment", `'${name}'`)}`,
    secrets: certificateSecret && `request.name == ${JSON.stringify(certificateSecret)}`,
  };
}

/** The operator must be able to start, and the cluster to run, while its webhooks are down. */
function exemptionsOf(
  { of, namespace }: Operator<KubeObject>,
  installed: Installed,
): MatchCondition[] {
  if (!builtinKindOf(of)) return [];
  const within = (scope: string | undefined, condition: string): string =>
    // A name that is to be generated is missing from the request.
    `${scope ? `request.namespace == '${scope}' && ` : ""}${condition.replace(/^request\.name/, "request.?name.orValue('')")}`;
  const own = installed.objects
    .filter(
      ({ kind, apiVersion }) => kind === of.kind && parseApiVersion(apiVersion!).group === of.group,
    )
    .filter(({ kind }) => kind !== "Namespace")
    .map(({ metadata }) => within(metadata.namespace, `request.name == '${metadata.name}'`));
  const dependent = dependentsOf(installed)[qualifiedResource(of)];
  if (dependent) own.push(within(installed.namespace, dependent));
  const conditions = [
    of.namespaced &&
      !namespace && { name: "not-kube-system", expression: "request.namespace != 'kube-system'" },
    own.length > 0 && { name: "not-the-operator", expression: `!(${own.join(" || ")})` },
  ];
  return conditions.filter((each) => typeof each === "object");
}

const ruleOf = (
  of: Collection,
  apiVersions: string[],
  subresources: string[],
): RuleWithOperations => ({
  apiGroups: [of.group],
  apiVersions,
  operations: ["CREATE", "UPDATE"],
  resources: subresources.map((each) => (each ? `${of.resource}/${each}` : of.resource)),
});

const versionNamesOf = (of: Collection): string[] => versionsOf(of).map(({ name }) => name);

function rulesOfValidate(of: Collection): RuleWithOperations[] {
  const { subresources = ["scale"] } = builtinKindOf(of) ?? {};
  const changing = subresources.filter((each) => SPEC_SUBRESOURCES.includes(each));
  // The API server cannot convert a Scale to a version that has none.
  const versions = versionsOf(of).length > 0 ? versionNamesOf(of) : [of.version];
  return [
    ruleOf(of, [of.version], [""]),
    ...(changing.length > 0 ? [ruleOf(of, versions, changing)] : []),
  ];
}

/** Finalizers can be removed while no pod runs. */
const conditionsOfProtect: MatchCondition[] = [
  {
    name: "changes-content",
    expression: `oldObject == null || ${["?spec", "?status", "metadata.?labels", "metadata.?annotations"].map((path) => `object.${path} != oldObject.${path}`).join(" || ")}`,
  },
];

const hasManager = (object: string, condition: string): string =>
  `${object}.metadata.?managedFields.orValue([]).exists(entry, ${condition})`;

const conditionsOfApply: MatchCondition[] = [
  {
    name: "involves-conversion",
    // A request does not say whether it is an apply.
    expression: `${HAS_KEPT_FIELDS} || (${hasManager("object", "entry.operation == 'Apply'")} && ${hasManager("oldObject", "entry.apiVersion != object.apiVersion")})`,
  },
];

const deletionRule = (group: string, resources: string[]): RuleWithOperations => ({
  apiGroups: [group],
  apiVersions: ["v1"],
  operations: ["DELETE"],
  resources,
});

function matchOf(
  operator: Operator<KubeObject>,
  hook: Hook,
  installed: Installed,
): Partial<ValidatingWebhook> {
  const { of, namespace } = operator;
  if (hook === "remove")
    return {
      rules: [
        deletionRule("", ["namespaces", "secrets", "serviceaccounts", "services"]),
        deletionRule("apps", ["deployments"]),
        deletionRule("rbac.authorization.k8s.io", [
          "clusterrolebindings",
          "clusterroles",
          "rolebindings",
          "roles",
        ]),
      ],
      objectSelector: { matchLabels: { [INSTALLATION_LABEL]: installed.name } },
      // Without a running operator, there is nothing to wait for.
      failurePolicy: "Ignore",
      timeoutSeconds: REMOVAL_TIMEOUT_SECONDS,
    };
  if (hook === "apply")
    return {
      rules: [{ ...ruleOf(of, versionNamesOf(of), ["", "status"]), operations: ["UPDATE"] }],
      matchConditions: conditionsOfApply,
      // While no pod runs, "protect" refuses what this would correct.
      failurePolicy: "Ignore",
    };
  if (hook === "protect")
    return {
      // Every version is named, so that the API server sends the object as its client wrote it.
      rules: [ruleOf(of, versionNamesOf(of), ["", "status", "scale"])],
      matchConditions: conditionsOfProtect,
    };
  return {
    rules: hook === "validate" ? rulesOfValidate(of) : [ruleOf(of, [of.version], [""])],
    matchConditions: exemptionsOf(operator, installed),
    namespaceSelector:
      namespace && of.namespaced
        ? { matchLabels: { "kubernetes.io/metadata.name": namespace } }
        : undefined,
  };
}

function webhookOf(
  operator: Operator<KubeObject>,
  hook: Hook,
  installed: Installed,
): ValidatingWebhook {
  const { matchConditions, ...match } = matchOf(operator, hook, installed);
  return {
    name: `${hook}.${qualifiedResource(operator.of)}.operator.kubun.dev`,
    admissionReviewVersions: ["v1"],
    sideEffects: "None",
    failurePolicy: "Fail",
    clientConfig: clientConfigOf(operator, hook, installed),
    ...match,
    ...(matchConditions?.length ? { matchConditions } : {}),
  };
}

/** One without webhooks is included, so that an upgrade removes the webhook that it had. */
export function configurationsOf(
  operators: readonly Operator<KubeObject>[],
  installed: Installed,
): KubeObject[] {
  return [kindOfHook.default, kindOfHook.validate].map((kind) => {
    const webhooks = operators.flatMap((operator) =>
      hooksOf(operator)
        .filter((hook) => kindOfHook[hook] === kind)
        .map((hook) => webhookOf(operator, hook, installed)),
    );
    return {
      apiVersion: "admissionregistration.k8s.io/v1",
      kind: kind.split("/").at(-1),
      metadata: { name: clusterNameOf(installed) },
      // Several operators of one kind share its conversion and its removal.
      webhooks: [...new Map(webhooks.map((each) => [each.name, each])).values()],
    };
  });
}
