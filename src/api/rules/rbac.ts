// A shorthand for RBAC rules: lists are space-separated, and "core" is the empty API group.
import type * as rbac from "../gen/rbac/v1.ts";

/** Rules by the name of their role. */
export type Rules = Readonly<Record<string, readonly rbac.PolicyRule[]>>;

/** What the controllers may do. */
export interface ControllerRules {
  readonly byServiceAccount: Rules;
  /** For kube-controller-manager's own identity, as which any controller may have to act. */
  readonly ofManager: readonly rbac.PolicyRule[];
}

export const READ = "get list watch";
export const WRITE = "create update patch delete deletecollection";
export const ALL = `${READ} ${WRITE}`;

const words = (text: string) => text.split(" ");

/** @param names the resourceNames */
export const rule = (
  verbs: string,
  groups: string,
  resources: string,
  names?: string,
): rbac.PolicyRule => ({
  verbs: words(verbs).sort(),
  apiGroups: words(groups).map((group) => (group === "core" ? "" : group)),
  resources: words(resources),
  ...(names === undefined ? {} : { resourceNames: words(names) }),
});

export const nonResourceRule = (paths: string, verbs = "get"): rbac.PolicyRule => ({
  verbs: words(verbs),
  nonResourceURLs: words(paths),
});

/** Permission to record Events. */
export const eventsRule: rbac.PolicyRule = rule(
  "create update patch",
  "core events.k8s.io",
  "events",
);
