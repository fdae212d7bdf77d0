// CEL is evaluated synchronously, but authorization webhooks are asynchronous. An
// expression that needs a webhook's decision is aborted, and evaluated again once the decision is
// cached.
import type { Attributes, Decision } from "../../model/request.ts";
import type { AdmissionSource } from "./admission.ts";

class DecisionPending extends Error {
  readonly decision: Promise<unknown>;
  constructor(decision: Promise<unknown>) {
    super("an authorization decision is pending");
    this.decision = decision;
  }
}

export class AuthorizationCache {
  readonly #authorize: AdmissionSource["authorize"];
  readonly #cache = new Map<string, Decision>();

  constructor(authorize: AdmissionSource["authorize"]) {
    this.#authorize = authorize;
  }

  /** Backs the CEL variable `authorizer`. It may only be called within {@link evaluate}. */
  readonly authorize = (attributes: Attributes): Decision => {
    const key = JSON.stringify(attributes);
    const decision = this.#cache.get(key) ?? this.#authorize(attributes);
    if (decision instanceof Promise)
      throw new DecisionPending(decision.then((made) => this.#cache.set(key, made)));
    return decision;
  };

  /**
   * Runs `expressions`, retrying after each pending authorization decision. The callback must
   * therefore have no side effects.
   */
  async evaluate<T>(expressions: () => T): Promise<T> {
    for (;;) {
      try {
        return expressions();
      } catch (error) {
        if (!(error instanceof DecisionPending)) throw error;
        await error.decision;
      }
    }
  }
}
