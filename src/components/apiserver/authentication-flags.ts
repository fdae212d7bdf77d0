// The API server's flags for OIDC, webhook and bootstrap token authentication.

import {
  bool,
  choice,
  duration,
  list,
  optionalText,
  text,
  unsetIfEmpty,
} from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { Authentication } from "../../apiserver/auth/tokens/mod.ts";
import { TokenWebhook } from "../../apiserver/auth/tokens/webhook.ts";
import { ReviewClient } from "../../apiserver/auth/webhooks/review-client.ts";
import { withUsageError } from "../model/flag-errors.ts";
import { readFlagFile } from "../model/flag-file.ts";

export const authenticationFlags = {
  "authentication-config": optionalText(
    "FILE",
    "AuthenticationConfiguration file: JWT issuers and the paths that allow anonymous access",
  ),
  "oidc-issuer-url": optionalText("URL", "URL of the OpenID Connect (OIDC) issuer"),
  "oidc-client-id": optionalText(
    "NAME",
    "OIDC client ID, which ID tokens must have as an audience",
  ),
  "oidc-ca-file": optionalText(
    "FILE",
    "CA file to verify the OIDC issuer's certificate (default: the system's CAs)",
  ),
  "oidc-username-claim": unsetIfEmpty(text("NAME", "sub", "OIDC claim to use as the user name")),
  "oidc-username-prefix": optionalText(
    "TEXT",
    'prefix for OIDC user names; "-" for none (default: the issuer URL and "#", or none if the claim is email)',
  ),
  "oidc-groups-claim": optionalText("NAME", "OIDC claim to use as the user's groups"),
  "oidc-groups-prefix": optionalText("TEXT", "prefix for OIDC group names"),
  "oidc-signing-algs": unsetIfEmpty(
    list("NAMES", ["RS256"], "accepted signing algorithms of OIDC tokens"),
  ),
  "oidc-required-claim": list(
    "KEY=VALUE",
    [],
    "claim and value that an OIDC token must have; may be repeated",
  ),
  "authentication-token-webhook-config-file": optionalText(
    "KUBECONFIG",
    "kubeconfig file of the webhook that authenticates bearer tokens",
  ),
  "authentication-token-webhook-cache-ttl": duration(
    120_000,
    "how long to cache responses of the authentication webhook",
  ),
  "authentication-token-webhook-version": choice(
    ["v1beta1", "v1"],
    "v1beta1",
    "API version of the TokenReviews sent to the authentication webhook",
  ),
  "enable-bootstrap-token-auth": bool(
    false,
    "authenticate bootstrap tokens (Secrets in kube-system) for TLS bootstrapping of nodes",
  ),
};

const signingAlgorithms = [
  "ES256",
  "ES384",
  "ES512",
  "PS256",
  "PS384",
  "PS512",
  "RS256",
  "RS384",
  "RS512",
];

type Values = Settings<typeof authenticationFlags>;

/** Undoes the splitting of a list at a comma that belongs to a value, as in "team=a,b". */
const pairsOf = (items: readonly string[]): string[] =>
  items.length === 0 ? [] : items.join().split(/,(?=[^,]*=)/);

/** As upstream, spaces around keys and values are dropped, and the last value of a key counts. */
function requiredClaimsOf(items: readonly string[]): { claim: string; requiredValue: string }[] {
  const values = new Map<string, string>();
  for (const pair of pairsOf(items)) {
    const [claim, value] = pair.split(/=(.*)/s, 2).map((part) => part.trim());
    if (!claim || value === undefined)
      throw new UsageError(`--oidc-required-claim: ${pair} is not KEY=VALUE`);
    values.set(claim, value);
  }
  return Array.from(values, ([claim, requiredValue]) => ({ claim, requiredValue }));
}

/** Converts the --oidc-* flags to a JWT authenticator of an AuthenticationConfiguration. */
function issuerOf(o: Values, certificateAuthority: string | undefined) {
  const {
    "oidc-issuer-url": url,
    "oidc-client-id": client,
    "oidc-username-claim": name,
    "oidc-username-prefix": prefix,
  } = o;
  if (!url && !client) return undefined;
  if (!url || !client)
    throw new UsageError(
      "oidc-issuer-url and oidc-client-id must be specified together when any oidc-* flags are set",
    );
  const {
    "oidc-groups-claim": groups,
    "oidc-groups-prefix": groupsPrefix = "",
    "oidc-signing-algs": algorithms,
  } = o;
  const unknown = algorithms.filter((a) => !signingAlgorithms.includes(a));
  if (unknown.length)
    throw new UsageError(
      `--oidc-signing-algs: ${unknown.join(", ")} is not one of ${signingAlgorithms.join(", ")}`,
    );
  return {
    issuer: { url, audiences: [client], ...(certificateAuthority ? { certificateAuthority } : {}) },
    claimMappings: {
      username: {
        claim: name,
        prefix: prefix === "-" ? "" : prefix || (name === "email" ? "" : `${url}#`),
      },
      ...(groups ? { groups: { claim: groups, prefix: groupsPrefix } } : {}),
    },
    claimValidationRules: requiredClaimsOf(o["oidc-required-claim"]),
    algorithms,
  };
}

/**
 * Returns undefined if no external authenticator is configured. Throws a UsageError for invalid
 * settings.
 * @param serviceAccountIssuers this server's own token issuers
 */
export async function openAuthentication(
  o: Values,
  serviceAccountIssuers: readonly string[],
  hasAnonymousFlag: boolean,
): Promise<Authentication | undefined> {
  const {
    "authentication-config": path,
    "authentication-token-webhook-config-file": webhook,
    "oidc-ca-file": ca,
  } = o;
  const issuer = issuerOf(o, ca ? readFlagFile("oidc-ca-file", ca) : undefined);
  // The file's issuers would accept tokens without the claim.
  if (path && (issuer || o["oidc-required-claim"].length > 0))
    throw new UsageError("authentication-config file and oidc-* flags are mutually exclusive");
  if (!path && !issuer && !webhook) return undefined;
  const { Authentication } = await import("../../apiserver/auth/tokens/mod.ts");
  const {
    "authentication-token-webhook-version": version,
    "authentication-token-webhook-cache-ttl": cacheTtl,
  } = o;
  const client = webhook
    ? await withUsageError("--authentication-token-webhook-config-file", () =>
        ReviewClient.open(webhook),
      )
    : undefined;
  const webhookOptions = client && { webhook: new TokenWebhook({ client, version, cacheTtl }) };
  const flag = path ? "--authentication-config" : "--oidc-issuer-url";
  const authentication = await withUsageError(flag, () =>
    Authentication.open({
      ...(path ? { path } : {}),
      jwt: issuer ? [issuer] : [],
      ...webhookOptions,
      serviceAccountIssuers,
    }),
  );
  if (hasAnonymousFlag && authentication.allowsAnonymous("/") !== undefined)
    throw new UsageError(
      "--anonymous-auth flag cannot be set when anonymous field is configured in authentication configuration file",
    );
  return authentication;
}
