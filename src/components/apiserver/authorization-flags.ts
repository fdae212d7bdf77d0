// The API server's flags for authorization by a configuration file, ABAC or a webhook.

import { choice, duration, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { AbacAuthorizer } from "../../apiserver/auth/abac/mod.ts";
import type { Authorization } from "../../apiserver/auth/webhooks/mod.ts";
import { ReviewClient } from "../../apiserver/auth/webhooks/review-client.ts";
import { AuthorizationWebhook } from "../../apiserver/auth/webhooks/webhook.ts";
import { readConfigText } from "../../apiserver/model/config-reloader.ts";
import type { AuthorizationMode } from "../../apiserver/model/settings.ts";
import { withUsageError } from "../model/flag-errors.ts";

export const authorizationFlags = {
  "authorization-config": optionalText(
    "FILE",
    "AuthorizationConfiguration file that defines the chain of authorizers",
  ),
  "authorization-policy-file": optionalText(
    "FILE",
    "file with one JSON policy per line, for --authorization-mode=ABAC",
  ),
  "authorization-webhook-config-file": optionalText(
    "KUBECONFIG",
    "kubeconfig file of the authorization webhook, for --authorization-mode=Webhook",
  ),
  "authorization-webhook-version": choice(
    ["v1beta1", "v1"],
    "v1beta1",
    "API version of the SubjectAccessReviews sent to the authorization webhook",
  ),
  "authorization-webhook-cache-authorized-ttl": duration(
    300_000,
    'how long to cache "authorized" responses of the authorization webhook',
  ),
  "authorization-webhook-cache-unauthorized-ttl": duration(
    30_000,
    'how long to cache "unauthorized" responses of the authorization webhook',
  ),
};

type Values = Settings<typeof authorizationFlags>;

/**
 * Returns undefined if --authorization-mode is all that is needed. Throws a UsageError for invalid
 * settings.
 */
export async function openAuthorization(
  o: Values,
  modes: readonly AuthorizationMode[],
  explicitFlags: ReadonlySet<string>,
): Promise<Authorization | undefined> {
  const path = o["authorization-config"];
  const other = [...explicitFlags].find((flag) =>
    /^authorization-(mode$|policy-file$|webhook-)/.test(flag),
  );
  if (path && other)
    throw new UsageError(`--authorization-config can not be specified when --${other} is`);
  const abac = await openAbac(o["authorization-policy-file"], modes.includes("ABAC"));
  const webhook = await openWebhook(o, modes.includes("Webhook"));
  if (!path && !abac && !webhook) return undefined;
  const { Authorization } = await import("../../apiserver/auth/webhooks/mod.ts");
  if (path) return withUsageError("--authorization-config", () => Authorization.open(path));
  return new Authorization(
    modes.map((mode) => (mode === "ABAC" ? abac! : mode === "Webhook" ? webhook! : mode)),
  );
}

async function openAbac(
  path: string | undefined,
  hasMode: boolean,
): Promise<AbacAuthorizer | undefined> {
  if (hasMode && !path)
    throw new UsageError(
      "authorization-mode ABAC's authorization policy file not passed: --authorization-policy-file",
    );
  if (!path) return undefined;
  if (!hasMode)
    throw new UsageError("cannot specify --authorization-policy-file without mode ABAC");
  const { AbacAuthorizer } = await import("../../apiserver/auth/abac/mod.ts");
  return withUsageError(
    "--authorization-policy-file",
    async () => new AbacAuthorizer(await readConfigText(path)),
  );
}

async function openWebhook(o: Values, hasMode: boolean): Promise<AuthorizationWebhook | undefined> {
  const path = o["authorization-webhook-config-file"];
  if (hasMode && !path)
    throw new UsageError(
      "authorization-mode Webhook's authorization config file not passed: --authorization-webhook-config-file",
    );
  if (!path) return undefined;
  if (!hasMode)
    throw new UsageError("cannot specify --authorization-webhook-config-file without mode Webhook");
  return new AuthorizationWebhook({
    name: "default",
    client: await withUsageError("--authorization-webhook-config-file", () =>
      ReviewClient.open(path),
    ),
    version: o["authorization-webhook-version"],
    authorizedTtl: o["authorization-webhook-cache-authorized-ttl"],
    unauthorizedTtl: o["authorization-webhook-cache-unauthorized-ttl"],
  });
}
