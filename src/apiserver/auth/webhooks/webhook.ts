// The webhook authorizer (k8s.io/apiserver/plugin/pkg/authorizer/webhook).

import type * as authorization from "../../../api/gen/authorization/v1.ts";
import { messageSchema } from "../../../api/schema.ts";
import { logger } from "../../../platform/log.ts";
import { LruCache } from "../../../platform/model/lru-cache.ts";
import type { Attributes, Decision } from "../../model/request.ts";
import type { Matcher } from "./conditions.ts";
import type { ReviewClient } from "./review-client.ts";
import { specOf } from "./spec.ts";

const log = logger("kube-apiserver");
const MAX_CACHED = 8192;
/** Larger reviews are not cached, because any client could fill the memory with them. */
const MAX_KEY_LENGTH = 32 * 1024;

/** The status of v1beta1 has the same fields. */
const subjectAccessReview = messageSchema("k8s.io.api.authorization.v1.SubjectAccessReview");

export interface AuthorizationWebhookOptions {
  readonly name: string;
  readonly client: Pick<ReviewClient, "review">;
  /** The SubjectAccessReview API version. */
  readonly version: string;
  /** Milliseconds for which allowed and denied decisions are cached. */
  readonly authorizedTtl: number;
  readonly unauthorizedTtl: number;
  /** Whether a failed call denies the request. By default it yields no opinion. */
  readonly failsClosed?: boolean;
  readonly matches?: Matcher;
  readonly now?: () => number;
}

interface CacheEntry {
  /** The cached decision, or a promise for it while the webhook call is in flight. */
  readonly decision: Decision | Promise<Decision>;
  readonly until: number;
}

const noOpinion: Decision = { allowed: false, reason: "" };

export class AuthorizationWebhook {
  readonly #options: AuthorizationWebhookOptions;
  readonly #cache = new LruCache<CacheEntry>(MAX_CACHED);

  constructor(options: AuthorizationWebhookOptions) {
    this.#options = options;
  }

  get name(): string {
    return this.#options.name;
  }

  /**
   * Returns the decision synchronously if no webhook call is needed. Otherwise returns a promise
   * that never rejects.
   */
  authorize(attributes: Attributes): Decision | Promise<Decision> {
    const { matches, now = Date.now } = this.#options;
    const spec = specOf(attributes);
    try {
      if (matches && !matches(spec)) return noOpinion;
    } catch (error) {
      return this.#failed(error as Error);
    }
    const key = JSON.stringify(spec);
    if (key.length > MAX_KEY_LENGTH) return this.#review(spec).then(({ decision }) => decision);
    const cached = this.#cache.get(key);
    if (cached && cached.until > now()) return cached.decision;
    const decision = this.#review(spec).then((found) => {
      this.#cache.set(key, found);
      return found.decision;
    });
    this.#cache.set(key, { decision, until: Number.POSITIVE_INFINITY });
    return decision;
  }

  async #review(spec: authorization.SubjectAccessReviewSpec): Promise<CacheEntry> {
    const { client, version, authorizedTtl, unauthorizedTtl, now = Date.now } = this.#options;
    // In v1beta1, the `groups` field is called `group`.
    const { groups, ...rest } = spec;
    const versionedSpec = version === "v1" ? spec : { ...rest, group: groups };
    try {
      const review = {
        apiVersion: `authorization.k8s.io/${version}`,
        kind: "SubjectAccessReview",
        metadata: {},
        spec: versionedSpec,
        status: { allowed: false },
      };
      const {
        allowed = false,
        denied = false,
        reason = "",
      } = await client.review<authorization.SubjectAccessReviewStatus>(review, subjectAccessReview);
      if (allowed && denied) {
        const error = "webhook subject access review returned both allow and deny response";
        return { decision: { allowed: false, denied, reason, error }, until: 0 };
      }
      const ttl = allowed ? authorizedTtl : unauthorizedTtl;
      return { decision: { allowed, reason, ...(denied ? { denied } : {}) }, until: now() + ttl };
    } catch (error) {
      return { decision: this.#failed(error as Error), until: 0 };
    }
  }

  #failed(error: Error): Decision {
    const { name, failsClosed } = this.#options;
    log.error("Failed to make webhook authorizer request", error, { webhook: name });
    return {
      ...noOpinion,
      ...(failsClosed && { denied: true }),
      error: `authorization webhook ${name} failed: ${error.message}`,
    };
  }
}
