// Builds the authorizer chain from --authorization-config or the webhook flags.

import { parseDuration } from "../../../api/codec/time.ts";
import { MetricSet } from "../../../platform/metrics.ts";
import { readConfigText, reloadOnChange } from "../../model/config-reloader.ts";
import type { AuthorizationMode } from "../../model/settings.ts";
import { compileMatchConditions } from "./conditions.ts";
import { type AuthorizerConfig, parseAuthorizationConfig } from "./config.ts";
import { ReviewClient } from "./review-client.ts";
import { AuthorizationWebhook } from "./webhook.ts";

export type ChainAuthorizer = AuthorizationMode | AuthorizationWebhook;

const milliseconds = (duration: string) => parseDuration(duration) / 1e6;

async function createAuthorizer(
  { type, name, webhook: c }: AuthorizerConfig,
  i: number,
): Promise<ChainAuthorizer> {
  if (!c) return type as AuthorizationMode;
  const at = `authorizers[${i}]`;
  const { kubeConfigFile } = c.connectionInfo;
  const client = await ReviewClient.open(kubeConfigFile!, {
    timeout: milliseconds(c.timeout),
  }).catch((error: Error) => {
    throw new Error(`${at}.connectionInfo.kubeConfigFile: ${error.message}`);
  });
  return new AuthorizationWebhook({
    name,
    client,
    version: c.subjectAccessReviewVersion,
    authorizedTtl: c.cacheAuthorizedRequests === false ? 0 : milliseconds(c.authorizedTTL),
    unauthorizedTtl: c.cacheUnauthorizedRequests === false ? 0 : milliseconds(c.unauthorizedTTL),
    failsClosed: c.failurePolicy === "Deny",
    ...(c.matchConditions?.length
      ? { matches: compileMatchConditions(c.matchConditions, at) }
      : {}),
  });
}

const load = async (text: string) =>
  Promise.all(parseAuthorizationConfig(text).map(createAuthorizer));

export class Authorization {
  readonly #metrics = new MetricSet();
  #steps: readonly ChainAuthorizer[];
  #stopReloading: (() => void) | undefined;

  constructor(steps: readonly ChainAuthorizer[]) {
    this.#steps = steps;
  }

  /** Rejects if the file is invalid. */
  static async open(path: string): Promise<Authorization> {
    const text = await readConfigText(path);
    const opened = new Authorization(await load(text));
    opened.#stopReloading = reloadOnChange(
      "authorization",
      { path },
      text,
      opened.#metrics,
      async (next) => {
        opened.#steps = await load(next);
      },
    );
    return opened;
  }

  /** The authorizers, in order. */
  get steps(): readonly ChainAuthorizer[] {
    return this.#steps;
  }

  metrics(): string {
    return this.#metrics.text();
  }

  close(): void {
    this.#stopReloading?.();
  }
}
