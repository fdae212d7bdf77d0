// The plugin configurations in --admission-control-config-file.

import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { WebhookCredentials } from "../../model/webhook-credentials.ts";

export interface EventLimit {
  readonly type: "Server" | "Namespace" | "User" | "SourceAndObject";
  /** The sustained rate, in events per second. */
  readonly qps: number;
  readonly burst: number;
  /** The number of namespaces, users or objects that are tracked. */
  readonly cacheSize?: number;
}

export interface ImagePolicy {
  /** Calls the webhook. Rejects if the call fails. */
  review(spec: object): Promise<{
    allowed?: boolean;
    reason?: string;
    auditAnnotations?: Readonly<Record<string, string>>;
  }>;
  /** Milliseconds for which approvals and denials are cached. */
  readonly allowTtl: number;
  readonly denyTtl: number;
  /** Whether images are allowed if the webhook fails. */
  readonly defaultAllow: boolean;
}

export interface PodSecurityDefaults {
  /** The default label values, keyed by label suffix: "enforce", "enforce-version" and so on. */
  readonly defaults: Readonly<Record<string, string>>;
  readonly exemptions: {
    readonly usernames: readonly string[];
    readonly namespaces: readonly string[];
    readonly runtimeClasses: readonly string[];
  };
}

/** A resource that may only be consumed under a covering quota. */
export interface LimitedResource {
  readonly apiGroup?: string;
  readonly resource: string;
  /** Substrings of quota resource names. */
  readonly matchContains?: readonly string[];
  readonly matchScopes?: readonly core.ScopedResourceSelectorRequirement[];
}

export const staticOrders = ["ByName", "StaticFirst", "StaticLast"] as const;
export type StaticOrder = (typeof staticOrders)[number];

/** Webhook configurations, or policies and their bindings, that come from files. */
export interface Manifests {
  /**
   * The current objects of a kind, sorted by name. The same object instances are returned until the
   * files change.
   */
  objectsOfKind(kind: string): readonly KubeObject[];
  /**
   * The order of static mutating webhooks relative to webhooks that are registered through the API.
   * Defaults to StaticFirst.
   */
  readonly order?: StaticOrder | undefined;
}

export interface WebhookSettings extends Partial<Manifests> {
  readonly credentials?: WebhookCredentials;
}

export interface PluginConfigurations {
  readonly MutatingAdmissionPolicy?: Manifests;
  readonly MutatingAdmissionWebhook?: WebhookSettings;
  readonly ValidatingAdmissionPolicy?: Manifests;
  readonly ValidatingAdmissionWebhook?: WebhookSettings;
  readonly EventRateLimit?: readonly EventLimit[];
  readonly ImagePolicyWebhook?: ImagePolicy;
  /**
   * The allowed node selectors by namespace. The key clusterDefaultNodeSelector holds the default
   * selector.
   */
  readonly PodNodeSelector?: Readonly<Record<string, string>>;
  readonly PodSecurity?: PodSecurityDefaults;
  /** The default and allowed tolerations of namespaces that lack the annotations. */
  readonly PodTolerationRestriction?: {
    readonly default: readonly core.Toleration[];
    readonly whitelist: readonly core.Toleration[];
  };
  readonly ResourceQuota?: readonly LimitedResource[];
}
