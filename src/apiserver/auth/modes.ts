// The authorizer chain of --authorization-mode. The first authorizer with an opinion decides
// (k8s.io/apiserver/pkg/authorization/union).
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { aggregateMessages } from "../../api/status.ts";
import type { Attributes, AuthorizationCheck, Decision, UserInfo } from "../model/request.ts";
import type { NodeAuthorizer } from "./node.ts";
import { nodeNameOfUser } from "./node-identity.ts";
import { MASTERS_GROUP, type RbacAuthorizer } from "./rbac.ts";
import type { ChainAuthorizer } from "./webhooks/mod.ts";

/** The result of a SelfSubjectRulesReview. */
export interface SubjectRules {
  resourceRules: rbac.PolicyRule[];
  nonResourceRules: rbac.PolicyRule[];
  /** The user may do more than the rules say. */
  incomplete: boolean;
  evaluationError?: string;
}

const everything: Omit<SubjectRules, "incomplete"> = {
  resourceRules: [{ verbs: ["*"], apiGroups: ["*"], resources: ["*"] }],
  nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
};

const isWebhook = (step: ChainAuthorizer): boolean =>
  typeof step === "object" && !("rulesFor" in step);

export class UnionAuthorizer {
  readonly #steps: () => readonly ChainAuthorizer[];
  readonly #node: NodeAuthorizer;
  readonly #rbac: RbacAuthorizer;
  readonly #namesAuthorizers: boolean;

  /**
   * @param steps the authorizers in order, or a function that returns them if the configuration can
   *   be reloaded
   * @param namesAuthorizers whether each reason of a refusal begins with its authorizer's name
   */
  constructor(
    steps: readonly ChainAuthorizer[] | (() => readonly ChainAuthorizer[]),
    node: NodeAuthorizer,
    rbac: RbacAuthorizer,
    namesAuthorizers = false,
  ) {
    this.#namesAuthorizers = namesAuthorizers;
    this.#steps = typeof steps === "function" ? steps : () => steps;
    this.#node = node;
    this.#rbac = rbac;
  }

  /** Returns a promise only if a webhook has to be called. */
  authorize(attributes: Attributes): Decision | Promise<Decision> {
    if (attributes.user.groups.includes(MASTERS_GROUP)) return { allowed: true, reason: "" };
    return this.#decide(this.#steps(), 0, attributes, "");
  }

  /**
   * @param reasons the accumulated reasons from the earlier authorizers, all of which had no
   *   opinion
   */
  #decide(
    steps: readonly ChainAuthorizer[],
    index: number,
    attributes: Attributes,
    reasons: string,
    error?: string,
  ): Decision | Promise<Decision> {
    if (index === steps.length) return { allowed: false, reason: reasons, ...(error && { error }) };
    const step = steps[index]!;
    const next = (decision: Decision) => {
      if (decision.allowed || decision.denied) return decision;
      const name = typeof step === "object" ? step.name : step.toLowerCase();
      const reason =
        decision.reason && this.#namesAuthorizers ? `${name}: ${decision.reason}` : decision.reason;
      return this.#decide(
        steps,
        index + 1,
        attributes,
        reasons && reason ? `${reasons}\n${reason}` : reasons || reason,
        error ?? decision.error,
      );
    };
    const decision = this.#runStep(step, attributes);
    return decision instanceof Promise ? decision.then(next) : next(decision);
  }

  readonly allowed: AuthorizationCheck = (attributes) => {
    const decision = this.authorize(attributes);
    return decision instanceof Promise ? decision.then(({ allowed }) => allowed) : decision.allowed;
  };

  #runStep(step: ChainAuthorizer, attributes: Attributes): Decision | Promise<Decision> {
    if (typeof step === "object") return step.authorize(attributes);
    if (step === "Node") return this.#node.authorize(attributes);
    if (step === "RBAC") return this.#rbac.authorize(attributes);
    return step === "AlwaysAllow"
      ? { allowed: true, reason: "" }
      : { allowed: false, reason: "Everything is forbidden." };
  }

  /** A user's permissions in a namespace, as far as the authorizers can list them. */
  rulesFor(user: UserInfo, namespace: string): SubjectRules {
    const steps = this.#steps();
    if (user.groups.includes(MASTERS_GROUP) || steps.includes("AlwaysAllow"))
      return { ...everything, incomplete: false };
    const rules = steps.flatMap((step) => {
      if (step === "RBAC") return this.#rbac.rulesFor(user, namespace);
      return typeof step === "object" && "rulesFor" in step ? step.rulesFor(user, namespace) : [];
    });
    const isNode = steps.includes("Node") && nodeNameOfUser(user) !== undefined;
    const problems = steps.flatMap((step) => {
      if (isWebhook(step)) return "webhook authorizer does not support user rule resolution";
      if (step === "RBAC") return this.#rbac.missingRoles(user, namespace);
      return step === "Node" && isNode
        ? "node authorizer does not support user rule resolution"
        : [];
    });
    return {
      resourceRules: rules.filter((r) => r.resources?.length),
      nonResourceRules: rules.filter((r) => r.nonResourceURLs?.length),
      incomplete: isNode || steps.some(isWebhook),
      ...(problems.length > 0 && { evaluationError: aggregateMessages([...new Set(problems)]) }),
    };
  }
}
