// Reads --admission-control-config-file. The file is an AdmissionConfiguration, which gives each
// plugin's configuration either inline or as the path of another file.

import { dirname, isAbsolute, resolve } from "node:path";
import { struct } from "../../api/codec/go-types.ts";
import { parseDocument } from "../../api/config/documents.ts";
import type { Fields, Shape } from "../../api/config/shape.ts";
import { isObject } from "../../api/equal.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../../api/names.ts";
import { aggregateMessages } from "../../api/status.ts";
import { ErrorList, Errors } from "../../api/validation/errors.ts";
import { validateTolerations } from "../../api/validation/tolerations.ts";
import { ReviewClient } from "../auth/webhooks/review-client.ts";
import { type ConfigKind, readConfig, readFields } from "../model/config-file.ts";
import { readWebhookCredentials } from "../webhooks/credentials.ts";
import type { ManifestKind } from "./manifests.ts";
import {
  type EventLimit,
  type ImagePolicy,
  type LimitedResource,
  type Manifests,
  type PluginConfigurations,
  type PodSecurityDefaults,
  type StaticOrder,
  staticOrders,
} from "./model/configuration.ts";
import { policyOf, PREFIX as SECURITY_LABEL } from "./pod-security/standards.ts";

const imageReview = struct("v1alpha1.ImageReview", {
  status: struct("v1alpha1.ImageReviewStatus", {
    allowed: "bool",
    reason: "string",
    auditAnnotations: { "*": "string" },
  }),
});

const CONFIG_GROUP = "apiserver.config.k8s.io";

const file: ConfigKind = {
  kind: "AdmissionConfiguration",
  group: CONFIG_GROUP,
  versions: ["v1", "v1alpha1"],
  aliases: [{ apiVersion: "apiserver.k8s.io/v1alpha1", kind: "AdmissionConfiguration" }],
  fields: { plugins: [{ name: "string", path: "string", configuration: "any" }] },
};

const stringList: Shape = ["string"];
const tolerations: Shape = [
  {
    key: "string",
    operator: "string",
    value: "string",
    effect: "string",
    tolerationSeconds: "number",
  },
];

/** Throws an Error that lists all validation errors. */
function check(errors: ErrorList): void {
  const found = errors.list.map(({ field, message }) => `${field}: ${message}`);
  if (found.length) throw new Error(aggregateMessages(found));
}

function eventLimits(text: string): readonly EventLimit[] {
  const limit: Shape = { type: "string", qps: "number", burst: "number", cacheSize: "number" };
  const { limits = [] } = readConfig<{ limits?: readonly EventLimit[] }>(text, {
    kind: "Configuration",
    group: "eventratelimit.admission.k8s.io",
    allowDuplicates: true,
    versions: ["v1alpha1"],
    fields: { limits: [limit] },
  });
  const errors = new ErrorList();
  if (limits.length === 0) errors.invalid("limits", limits, "must not be empty");
  limits.forEach(({ type, qps, burst, cacheSize = 0 }, i) => {
    const types = ["Server", "Namespace", "User", "SourceAndObject"];
    if (!types.includes(type)) errors.notSupported(`limits[${i}].type`, type, types);
    if (!(burst > 0)) errors.invalid(`limits[${i}].burst`, burst ?? 0, "must be positive");
    if (!(qps > 0)) errors.invalid(`limits[${i}].qps`, qps ?? 0, "must be positive");
    if (type !== "Server" && cacheSize < 0)
      errors.invalid(`limits[${i}].cacheSize`, cacheSize, "must not be negative");
  });
  check(errors);
  return limits;
}

interface ImagePolicyFile {
  readonly kubeConfigFile?: string;
  readonly allowTTL?: number;
  readonly denyTTL?: number;
  readonly retryBackoff?: number;
  readonly defaultAllow?: boolean;
}

async function imagePolicy(text: string, baseDir: string): Promise<ImagePolicy> {
  const { imagePolicy: given = {} } = readFields<{ imagePolicy?: ImagePolicyFile }>(text, {
    imagePolicy: {
      kubeConfigFile: "string",
      allowTTL: "number",
      denyTTL: "number",
      retryBackoff: "number",
      defaultAllow: "boolean",
    },
  });
  const { kubeConfigFile, defaultAllow = false } = given;
  if (!kubeConfigFile) throw new Error("imagePolicy.kubeConfigFile: Required value");
  /** 0 selects the default, and -1 disables the setting. */
  const milliseconds = (
    key: "allowTTL" | "denyTTL" | "retryBackoff",
    unit: number,
    max: number,
    fallback: number,
  ) => {
    const value = given[key] ?? 0;
    if (value === -1) return 0;
    if (value < 0 || value * unit > max)
      throw new Error(
        `imagePolicy.${key}: valid value is between 1 and ${max / unit}, got ${value}`,
      );
    return value === 0 ? fallback : value * unit;
  };
  const client = await ReviewClient.open(resolve(baseDir, kubeConfigFile), {
    backoff: milliseconds("retryBackoff", 1, 300_000, 500),
  });
  return {
    review(spec) {
      const apiVersion = "imagepolicy.k8s.io/v1alpha1";
      const review = {
        kind: "ImageReview",
        apiVersion,
        metadata: {},
        spec,
        status: { allowed: false },
      };
      return client.review(review, imageReview);
    },
    allowTtl: milliseconds("allowTTL", 1000, 1_800_000, 300_000),
    denyTtl: milliseconds("denyTTL", 1000, 1_800_000, 30_000),
    defaultAllow,
  };
}

const modes = ["enforce", "audit", "warn"].flatMap((mode) => [mode, `${mode}-version`]);

const exemptionNames = {
  namespaces: dns1123Label,
  runtimeClasses: dns1123Subdomain,
  usernames: (name: string) => (name ? [] : ["username must not be empty"]),
};

function podSecurity(text: string): PodSecurityDefaults {
  const given = readConfig<Partial<PodSecurityDefaults>>(text, {
    kind: "PodSecurityConfiguration",
    group: "pod-security.admission.config.k8s.io",
    versions: ["v1", "v1beta1", "v1alpha1"],
    fields: {
      defaults: Object.fromEntries(modes.map((mode) => [mode, "string" as const])),
      exemptions: { usernames: stringList, namespaces: stringList, runtimeClasses: stringList },
    },
  });
  // An empty value selects the default.
  const defaults = Object.fromEntries(Object.entries(given.defaults ?? {}).filter(([, v]) => v));
  const exemptions = { usernames: [], namespaces: [], runtimeClasses: [], ...given.exemptions };
  const { errors } = policyOf(
    Object.fromEntries(
      Object.entries(defaults).map(([mode, value]) => [SECURITY_LABEL + mode, value]),
    ),
  );
  for (const [list, problemsOf] of Object.entries(exemptionNames)) {
    const names: readonly string[] = exemptions[list as keyof typeof exemptions];
    for (const [i, name] of names.entries()) {
      errors.invalidEach(`exemptions.${list}[${i}]`, name, problemsOf(name));
      if (names.indexOf(name) < i) errors.duplicate(`exemptions.${list}[${i}]`, name);
    }
  }
  check(errors);
  return { defaults, exemptions };
}

const nodeSelectors = (text: string): Readonly<Record<string, string>> =>
  readFields<{ podNodeSelectorPluginConfig?: Record<string, string> }>(text, {
    podNodeSelectorPluginConfig: { "*": "string" },
  }).podNodeSelectorPluginConfig ?? {};

function tolerationLists(
  text: string,
  _baseDir: string,
  gates: FeatureGates,
): NonNullable<PluginConfigurations["PodTolerationRestriction"]> {
  const given = readConfig<{
    default?: readonly core.Toleration[];
    whitelist?: readonly core.Toleration[];
  }>(text, {
    kind: "Configuration",
    group: "podtolerationrestriction.admission.k8s.io",
    allowDuplicates: true,
    versions: ["v1alpha1"],
    fields: { default: tolerations, whitelist: tolerations },
  });
  const errors = new Errors(gates);
  validateTolerations(given.default, "default", errors);
  validateTolerations(given.whitelist, "whitelist", errors);
  check(errors);
  return { default: given.default ?? [], whitelist: given.whitelist ?? [] };
}

function limitedResources(text: string): readonly LimitedResource[] {
  const scope: Shape = { scopeName: "string", operator: "string", values: stringList };
  const { limitedResources: list = [] } = readConfig<{
    limitedResources?: readonly LimitedResource[];
  }>(text, {
    kind: "ResourceQuotaConfiguration",
    group: CONFIG_GROUP,
    versions: ["v1"],
    aliases: ["v1beta1", "v1alpha1"].map((version) => ({
      apiVersion: `resourcequota.admission.k8s.io/${version}`,
      kind: "Configuration",
    })),
    fields: {
      limitedResources: [
        { apiGroup: "string", resource: "string", matchContains: stringList, matchScopes: [scope] },
      ],
    },
  });
  list.forEach(({ resource }, i) => {
    if (!resource) throw new Error(`limitedResources[${i}].resource: Required value`);
  });
  return list;
}

type Reader = (text: string, baseDir: string, gates: FeatureGates) => unknown;

/**
 * Returns a reader for the plugin configuration `kind`, whose staticManifestsDir may contain
 * manifests of the given `kinds`.
 */
const manifestsReader =
  (kind: string, ...kinds: ManifestKind[]): Reader =>
  async (text, _baseDir, gates) => {
    const fields: Fields = {
      staticManifestsDir: "string",
      ...(kind === WEBHOOKS && { kubeConfigFile: "string" }),
      ...(kind === WEBHOOKS && gates.has("StaticWebhookOrder") && { staticOrder: "string" }),
    };
    type PluginConfig = {
      staticManifestsDir?: string;
      kubeConfigFile?: string;
      staticOrder?: StaticOrder;
    };
    const {
      staticManifestsDir: dir,
      kubeConfigFile,
      staticOrder: order,
    } = readConfig<PluginConfig>(text, {
      kind,
      group: CONFIG_GROUP,
      versions: ["v1"],
      aliases:
        kind === WEBHOOKS && !gates.has("WebhookAdmissionV1Only")
          ? [{ apiVersion: `${CONFIG_GROUP}/v1alpha1`, kind: "WebhookAdmission" }]
          : [],
      fields,
      allowDuplicates: kind === WEBHOOKS,
    });
    const errors = new ErrorList();
    if (kubeConfigFile && !isAbsolute(kubeConfigFile))
      errors.invalid("kubeConfigFile", kubeConfigFile, "must be an absolute file path");
    const orders = kinds[0] === "MutatingWebhookConfiguration" ? staticOrders : ["StaticFirst"];
    if (order && !orders.some((known) => known === order))
      errors.notSupported("staticOrder", order, orders);
    else if (order && !dir)
      errors.invalid("staticOrder", order, "may only be set when staticManifestsDir is set");
    check(errors);
    const credentials = kubeConfigFile
      ? { credentials: await readWebhookCredentials(kubeConfigFile) }
      : undefined;
    if (!dir) return credentials;
    if (!gates.enabled("ManifestBasedAdmissionControlConfig"))
      throw new Error(
        "staticManifestsDir needs the feature gate ManifestBasedAdmissionControlConfig, which is on from Kubernetes 1.37",
      );
    if (!isAbsolute(dir))
      throw new Error(
        `staticManifestsDir: Invalid value: ${JSON.stringify(dir)}: must be an absolute file path`,
      );
    const directory = new (await import("./manifests.ts")).ManifestDirectory(dir, kinds, gates);
    return {
      objectsOfKind: (name) => directory.objectsOfKind(name),
      order,
      ...credentials,
    } satisfies Manifests;
  };

const WEBHOOKS = "WebhookAdmissionConfiguration";

const readers: { readonly [K in keyof PluginConfigurations]-?: Reader } = {
  EventRateLimit: eventLimits,
  ImagePolicyWebhook: imagePolicy,
  MutatingAdmissionPolicy: manifestsReader(
    "MutatingAdmissionPolicyConfiguration",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionPolicyBinding",
  ),
  MutatingAdmissionWebhook: manifestsReader(WEBHOOKS, "MutatingWebhookConfiguration"),
  PodNodeSelector: nodeSelectors,
  PodSecurity: podSecurity,
  PodTolerationRestriction: tolerationLists,
  ResourceQuota: limitedResources,
  ValidatingAdmissionPolicy: manifestsReader(
    "ValidatingAdmissionPolicyConfiguration",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
  ),
  ValidatingAdmissionWebhook: manifestsReader(WEBHOOKS, "ValidatingWebhookConfiguration"),
};

interface PluginEntry {
  readonly name?: string;
  readonly path?: string;
  readonly configuration?: unknown;
}

/** The plugins that a file without a kind can configure, by their key in it. */
const unversionedPlugins = {
  imagePolicy: "ImagePolicyWebhook",
  podNodeSelectorPluginConfig: "PodNodeSelector",
};

function pluginsIn(text: string): readonly PluginEntry[] {
  const document = parseDocument(text, { allowDuplicates: true });
  const unversioned = Object.entries(unversionedPlugins).flatMap(([key, name]) =>
    isObject(document) && document.kind !== file.kind && key in document
      ? [{ name, configuration: { [key]: document[key] } }]
      : [],
  );
  if (unversioned.length > 0) return unversioned;
  return readConfig<{ plugins?: readonly PluginEntry[] }>(text, file).plugins ?? [];
}

/**
 * Reads the file and the files that it references, relative to its directory.
 * @throws {Error} that names the plugin with an invalid configuration
 */
export async function readAdmissionConfig(
  path: string,
  read: (path: string) => string,
  gates: FeatureGates,
): Promise<PluginConfigurations> {
  const plugins = pluginsIn(read(path));
  const found: Record<string, unknown> = {};
  for (const { name = "", path: pluginPath, configuration } of plugins) {
    const reader = Object.hasOwn(readers, name)
      ? readers[name as keyof PluginConfigurations]
      : undefined;
    const isInline = configuration !== undefined && configuration !== null;
    if (!isInline && !pluginPath) continue;
    const configPath = isInline ? path : resolve(dirname(path), pluginPath!);
    if (!reader)
      throw new Error(
        `plugin ${JSON.stringify(name)} has no configuration in kubun; configurable plugins are ${Object.keys(readers).join(", ")}`,
      );
    if (Object.hasOwn(found, name))
      throw new Error(`plugin ${JSON.stringify(name)} is configured twice`);
    try {
      found[name] = await reader(
        isInline ? JSON.stringify(configuration) : read(configPath),
        dirname(configPath),
        gates,
      );
    } catch (error) {
      throw new Error(`plugin ${JSON.stringify(name)}: ${(error as Error).message}`, {
        cause: error,
      });
    }
  }
  return found as PluginConfigurations;
}
