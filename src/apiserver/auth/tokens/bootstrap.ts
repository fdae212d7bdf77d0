// Authenticates bootstrap tokens, which are Secrets in kube-system
// (k8s.io/kubernetes/plugin/pkg/auth/authenticator/token/bootstrap).
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import {
  BOOTSTRAP_PREFIX,
  BOOTSTRAP_TOKEN,
  bootstrapField,
  bootstrapTokenExpiration,
} from "../../../api/rules/bootstrap-tokens.ts";
import { Buffer } from "../../../platform/buffer.ts";
import { timingSafeEqual } from "../../../platform/hash.ts";
import { logger } from "../../../platform/log.ts";
import type { TokenSource } from "./source.ts";

const log = logger("kube-apiserver");

const TOKEN_PATTERN = /^([a-z0-9]{6})\.([a-z0-9]{16})$/;
const GROUP = /^system:bootstrappers:[a-z0-9:-]{0,255}[a-z0-9]$/;
const DEFAULT_GROUP = "system:bootstrappers";

const isSame = (a: string, b: string) =>
  a.length === b.length && timingSafeEqual(Buffer.from(a), Buffer.from(b));

/** Why the Secret does not authenticate this token, or undefined if it does. */
function rejectionReason(
  secret: core.Secret,
  id: string,
  tokenSecret: string,
  now: number,
): string | undefined {
  if (secret.metadata.deletionTimestamp) return "it is deleted and awaiting removal";
  if (secret.type !== BOOTSTRAP_TOKEN) return "it has an invalid type";
  if (!isSame(bootstrapField(secret, "token-secret"), tokenSecret))
    return "it has an invalid value for token-secret";
  if (bootstrapField(secret, "token-id") !== id) return "it has an invalid value for token-id";
  if (bootstrapTokenExpiration(secret) <= now) return "it is expired";
  return bootstrapField(secret, "usage-bootstrap-authentication") === "true"
    ? undefined
    : "it is not marked usage-bootstrap-authentication";
}

/** Only the log has the reason. A TokenReview would tell its sender which IDs exist. */
function refuse(id: string, problem: string): undefined {
  log.warn("Unable to authenticate the bootstrap token", { id, problem });
}

/** @param secret looks up a Secret in kube-system */
export function bootstrapTokens(
  secret: (name: string) => KubeObject | undefined,
  now: () => number,
): TokenSource {
  return {
    async authenticateToken(token) {
      const [, id = "", tokenSecret = ""] = TOKEN_PATTERN.exec(token) ?? [];
      const found = id
        ? (secret(`${BOOTSTRAP_PREFIX}${id}`) as core.Secret | undefined)
        : undefined;
      if (!found) return undefined;
      const why = rejectionReason(found, id, tokenSecret, now());
      if (why) return refuse(id, why);
      const groups = bootstrapField(found, "auth-extra-groups").split(",").filter(Boolean);
      const invalidGroup = groups.find((group) => !GROUP.test(group));
      if (invalidGroup !== undefined)
        return refuse(id, `bootstrap group ${JSON.stringify(invalidGroup)} is invalid`);
      return {
        user: {
          name: `system:bootstrap:${id}`,
          groups: [...new Set([DEFAULT_GROUP, ...groups])].sort(),
        },
      };
    },
  };
}
