// The API server's flags for authorization by a configuration file or a webhook.

import { choice, duration, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Authorization } from "../../apiserver/auth/webhooks/mod.ts";
import { ReviewClient } from "../../apiserver/auth/webhooks/review-client.ts";
import { AuthorizationWebhook } from "../../apiserver/auth/webhooks/webhook.ts";
import type { AuthorizationMode } from "../../apiserver/model/settings.ts";
import { withUsageError } from "../model/flag-errors.ts";

export const authorizationFlags = {
  "authorization-config": optionalText(
    "FILE",
    "AuthorizationConfiguration file that defines the chain of authorizers",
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
  const { "authorization-config": path, "authorization-webhook-config-file": webhook } = o;
  const hasWebhookMode = modes.includes("Webhook");
  if (path) {
    const other = [...explicitFlags].find(
      (flag) => flag === "authorization-mode" || flag.startsWith("authorization-webhook-"),
    );
    if (other)
      throw new UsageError(`--authorization-config can not be specified when --${other} is`);
  } else if (hasWebhookMode && !webhook)
    throw new UsageError(
      "authorization-mode Webhook's authorization config file not passed: --authorization-webhook-config-file",
    );
  else if (webhook && !hasWebhookMode)
    throw new UsageError("cannot specify --authorization-webhook-config-file without mode Webhook");
  else if (!webhook) return undefined;
  const { Authorization } = await import("../../apiserver/auth/webhooks/mod.ts");
  if (path) return withUsageError("--authorization-config", () => Authorization.open(path));
  const authorizer = new AuthorizationWebhook({
    name: "default",
    client: await withUsageError("--authorization-webhook-config-file", () =>
      ReviewClient.open(webhook!),
    ),
    version: o["authorization-webhook-version"],
    authorizedTtl: o["authorization-webhook-cache-authorized-ttl"],
    unauthorizedTtl: o["authorization-webhook-cache-unauthorized-ttl"],
  });
  return new Authorization(modes.map((mode) => (mode === "Webhook" ? authorizer : mode)));
}
