// Builds the authorizer chain from --authorization-config or the webhook flags.

import { parseDuration } from "../../../api/codec/time.ts";
import { MetricSet } from "../../../platform/metrics.ts";
import { readConfigText, reloadOnChange } from "../../model/config-reloader.ts";
import type { AuthorizationMode } from "../../model/settings.ts";
import type { AbacAuthorizer } from "../abac/mod.ts";
import { compileMatchConditions } from "./conditions.ts";
import { type AuthorizerConfig, parseAuthorizationConfig } from "./config.ts";
import { ReviewClient } from "./review-client.ts";
import { AuthorizationWebhook } from "./webhook.ts";

export type ChainAuthorizer = AuthorizationMode | AbacAuthorizer | AuthorizationWebhook;

/** The defaults of authorizedTTL and unauthorizedTTL, in milliseconds. */
const AUTHORIZED_TTL = 300_000;
const UNAUTHORIZED_TTL = 30_000;

const milliseconds = (duration = "0s"): number => parseDuration(duration) / 1e6;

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
    authorizedTtl:
      c.cacheAuthorizedRequests === false ? 0 : milliseconds(c.authorizedTTL) || AUTHORIZED_TTL,
    unauthorizedTtl:
      c.cacheUnauthorizedRequests === false
        ? 0
        : milliseconds(c.unauthorizedTTL) || UNAUTHORIZED_TTL,
    failsClosed: c.failurePolicy === "Deny",
    ...(c.matchConditions?.length
      ? { matches: compileMatchConditions(c.matchConditions, at) }
      : {}),
  });
}

const load = async (text: string) =>
  Promise.all(parseAuthorizationConfig(text).map(createAuthorizer));

/** A reload may reorder these, but a mistake in the file must not lock everyone out, or in. */
const builtInModes = (steps: readonly ChainAuthorizer[]): string =>
  steps
    .filter((step) => typeof step === "string")
    .sort()
    .join(" ");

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
        const steps = await load(next);
        const expected = builtInModes(opened.#steps);
        if (builtInModes(steps) !== expected)
          throw new Error(
            `non-webhook authorizer types must not change: want [${expected}], got [${builtInModes(steps)}]; restart the API server`,
          );
        opened.#steps = steps;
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
