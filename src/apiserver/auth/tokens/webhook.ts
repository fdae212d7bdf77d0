// Asks a webhook whom a token stands for (k8s.io/apiserver/plugin/pkg/authenticator/token/webhook).
import { createHash } from "node:crypto";
import type * as authentication from "../../../api/gen/authentication/v1.ts";
import type { UserInfo } from "../../model/request.ts";
import type { ReviewClient } from "../webhooks/review-client.ts";
import type { TokenSource, Vouched } from "./source.ts";

export interface TokenWebhookOptions {
  readonly client: Pick<ReviewClient, "ask">;
  /** Of TokenReviews that it is asked with. */
  readonly version: string;
  /** Milliseconds for which an answer holds. */
  readonly cacheTtl: number;
  readonly now?: () => number;
}

const MOST_CACHED = 4096;

const userOf = ({ username = "", uid, groups = [], extra }: authentication.UserInfo): UserInfo => ({
  name: username,
  groups,
  ...(uid ? { uid } : {}),
  ...(extra ? { extra } : {}),
});

export class TokenWebhook implements TokenSource {
  readonly #options: TokenWebhookOptions;
  readonly #known = new Map<string, { answer: Promise<Vouched | undefined>; until: number }>();

  constructor(options: TokenWebhookOptions) {
    this.#options = options;
  }

  vouch(token: string, audiences: readonly string[]): Promise<Vouched | undefined> {
    const { now = Date.now, cacheTtl } = this.#options;
    // The tokens themselves are not what a dump of the memory should show.
    const key = createHash("sha256")
      .update(JSON.stringify([token, audiences]))
      .digest("base64");
    const known = this.#known.get(key);
    if (known && known.until > now()) return known.answer;
    const answer = this.#ask(token, audiences);
    if (this.#known.size >= MOST_CACHED) this.#known.clear();
    this.#known.set(key, { answer, until: now() + cacheTtl });
    answer.catch(() => this.#known.delete(key));
    return answer;
  }

  async #ask(token: string, audiences: readonly string[]): Promise<Vouched | undefined> {
    const { client, version } = this.#options;
    const review = { apiVersion: `authentication.k8s.io/${version}`, kind: "TokenReview", spec: { token, audiences } };
    const said = await client.ask<authentication.TokenReviewStatus>(review);
    if (!said.authenticated) {
      if (said.error) throw new Error(said.error);
      return undefined;
    }
    // One that says nothing of audiences does not know them, and means the API.
    const user = userOf(said.user ?? {});
    return said.audiences?.length ? { user, audiences: audiences.filter((a) => said.audiences!.includes(a)) } : { user };
  }
}
