// The transport-independent types of a request: user, context and authorization attributes.

import type { FieldRequirement, Requirement } from "../../api/rules/selectors.ts";
import type { AuditContext } from "./audit.ts";
import type { WaitTracker } from "./waits.ts";

export interface UserInfo {
  readonly name: string;
  readonly uid?: string;
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, readonly string[]>>;
}

/** The key in `extra` that identifies the user's token or certificate. */
export const CREDENTIAL_ID_KEY = "authentication.kubernetes.io/credential-id";

export const anonymous: UserInfo = { name: "system:anonymous", groups: ["system:unauthenticated"] };

/** Adds the group system:authenticated, unless the user has it or is declared anonymous. */
export function withAuthenticatedGroup(user: UserInfo): UserInfo {
  const { name, groups } = user;
  const isSettled =
    name === anonymous.name ||
    groups.includes("system:authenticated") ||
    groups.includes("system:unauthenticated");
  return isSettled ? user : { ...user, groups: [...groups, "system:authenticated"] };
}

/**
 * Maps an impersonated user to the authenticated user's name. This is not a field of UserInfo,
 * because that is sent to webhooks.
 */
export const impersonators: WeakMap<UserInfo, string> = new WeakMap();

/** The server's own identity. */
export const loopbackUser: UserInfo = {
  name: "system:apiserver",
  groups: ["system:masters", "system:authenticated"],
};

export interface RequestContext {
  readonly user: UserInfo;
  readonly dryRun?: boolean;
  /**
   * Skips admission, because it already ran for the enclosing request, such as the eviction that
   * deletes a pod.
   */
  readonly skipAdmission?: boolean;
  /** Set for the deletion of a default object whose name a user's object takes at once. */
  readonly isReplacing?: boolean;
  /** Owner of the fields that a write sets; by default the first part of the user agent. */
  readonly fieldManager?: string;
  readonly fieldValidation?: "Ignore" | "Warn" | "Strict";
  /** The two options above without their defaults, as admission sees them. */
  readonly sentOptions?: { readonly fieldManager?: string; readonly fieldValidation?: string };
  /** Takes over fields that another manager owns; apply only. */
  readonly force?: boolean;
  /** A watch is authorized without its selectors, as on the deprecated /watch/ paths. */
  readonly authorizesWithoutSelector?: boolean;
  /** Set if the request is audited. */
  readonly audit?: AuditContext | undefined;
  /**
   * Called when the request resumes after an await, so that the stall monitor can attribute an
   * event loop stall to it.
   */
  readonly markActive?: (() => void) | undefined;
  readonly waitTracker?: WaitTracker;
  /** When the client gets 504, as a value of `performance.now()`. */
  readonly deadline?: number | undefined;
  /** Adds a `Warning` header to the response. */
  warn?(text: string): void;
}

export interface ResourceAttributes {
  readonly group: string;
  readonly version: string;
  readonly resource: string;
  readonly subresource?: string;
  readonly namespace?: string;
  readonly name?: string;
  /** The selectors of a list, watch or deletecollection, if they can be parsed. */
  readonly fieldSelector?: readonly FieldRequirement[];
  readonly labelSelector?: readonly Requirement[];
}

/** The authorization attributes of a request. */
export interface Attributes {
  readonly user: UserInfo;
  readonly verb: string;
  /** Absent for a non-resource URL. */
  readonly resource?: ResourceAttributes;
  readonly path: string;
}

/** An authorizer's decision. */
export interface Decision {
  allowed: boolean;
  /** An explicit denial, which skips later authorizers. */
  denied?: boolean;
  /**
   * Why an authorizer could not decide. Unless another one allows the request, it gets 500 rather
   * than 403.
   */
  error?: string;
  reason: string;
}

/**
 * Checks a request against the authorizer chain. Returns a promise only if an authorization webhook
 * has to be called.
 */
export type AuthorizationCheck = (attributes: Attributes) => boolean | Promise<boolean>;

/** A request that the authorizer has allowed. */
export interface Grant {
  readonly user: UserInfo;
  /** Whether the same caller may use the same verb on a wider target. This check is not audited. */
  covers(resource: ResourceAttributes): Promise<boolean>;
}
