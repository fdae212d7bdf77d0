// CEL is evaluated synchronously, but authorization webhooks are asynchronous. An
// expression that needs a webhook's decision is aborted, and evaluated again once the decision is
// cached.
import type { Attributes, AuthorizationCheck } from "../../model/request.ts";

class DecisionPending extends Error {
  readonly decision: Promise<unknown>;
  constructor(decision: Promise<unknown>) {
    super("an authorization decision is pending");
    this.decision = decision;
  }
}

export class AuthorizationCache {
  readonly #authorize: AuthorizationCheck;
  readonly #cache = new Map<string, boolean>();

  constructor(authorize: AuthorizationCheck) {
    this.#authorize = authorize;
  }

  /** Backs the CEL variable `authorizer`. It may only be called within {@link evaluate}. */
  readonly allowed = (attributes: Attributes): boolean => {
    const key = JSON.stringify(attributes);
    const decision = this.#cache.get(key) ?? this.#authorize(attributes);
    if (decision instanceof Promise)
      throw new DecisionPending(decision.then((allowed) => this.#cache.set(key, allowed)));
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
