// What the controller manager and the API server know about a controller without loading its code.

import type { FeatureCondition } from "../../api/features/condition.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import type { Controller, ControllerContext } from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";

/** As whom a controller acts, and what it may do. */
export interface Permissions {
  /**
   * The controller's service account in kube-system. Without one, or without
   * --use-service-account-credentials, it acts as kube-controller-manager itself.
   */
  readonly serviceAccount?: string;
  /**
   * The RBAC rules for its requests, which both identities get. Informers need none, because they
   * read as kube-controller-manager.
   */
  readonly rules: readonly rbac.PolicyRule[];
  /** The rules that it has only in some Kubernetes versions, or with a feature gate. */
  readonly conditionalRules?: readonly (readonly [FeatureCondition, ...rbac.PolicyRule[]])[];
}

export interface ControllerDescriptor extends Permissions {
  /** Aliases that --controllers accepts. */
  readonly aliases?: readonly string[];
  /** Whether the controller runs only if --controllers names it. */
  readonly isDisabledByDefault?: boolean;
  /**
   * Creates the controller. Returns undefined if a setting or feature gate that the controller
   * requires is not set.
   */
  create(ctx: ControllerContext, settings: ManagerSettings): Promise<Controller | undefined>;
}

/** Descriptors by the controller's name. */
export type ControllerDescriptors = Readonly<Record<string, ControllerDescriptor>>;
