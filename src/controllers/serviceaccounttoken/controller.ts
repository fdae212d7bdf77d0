// Fills Secrets of the type kubernetes.io/service-account-token, and deletes them with their
// account.

import type * as core from "../../api/gen/core/v1.ts";
import {
  LEGACY_TOKEN_ISSUER,
  legacyTokenClaims,
  SERVICE_ACCOUNT_NAME_KEY,
  SERVICE_ACCOUNT_TOKEN_TYPE,
} from "../../api/rules/account-secrets.ts";
import { isNotFound } from "../../api/status.ts";
import { keyOf, resource, secrets, serviceAccounts } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { jwtHeader } from "../../platform/crypto/jwt.ts";
import { createPrivateKey } from "../../platform/crypto/x509/keys.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { remove, update } from "../framework/write.ts";
import { isServiceAccountToken, populateSecret } from "./core.ts";

export interface AccountTokenSettings {
  /** The PEM key that signs the tokens. */
  tokenKeyPem: string;
  rootCaPem?: string;
  workers: number;
}

export function serviceAccountTokenController(
  ctx: ControllerContext,
  settings: AccountTokenSettings,
): Controller {
  const { tokenKeyPem, rootCaPem, workers } = settings;
  const sink = ctx.events("serviceaccount-token-controller");
  const accounts = ctx.informers.for(serviceAccounts);
  const tokens = ctx.informers.for(secrets, {
    fieldSelector: `type=${SERVICE_ACCOUNT_TOKEN_TYPE}`,
  });
  const key = createPrivateKey(tokenKeyPem);
  const header = jwtHeader(key);

  const sign = async (account: core.ServiceAccount, secret: string) => {
    const { SignJWT } = await import("jose/jwt/sign");
    const token = new SignJWT(legacyTokenClaims(account, secret)).setProtectedHeader(header);
    return token.setIssuer(LEGACY_TOKEN_ISSUER).sign(key);
  };

  /** Falls back to the API server, because the ServiceAccount may be too new for the cache. */
  const accountOf = async (secret: core.Secret): Promise<core.ServiceAccount | undefined> => {
    const { namespace = "", annotations } = secret.metadata;
    const name = annotations?.[SERVICE_ACCOUNT_NAME_KEY] ?? "";
    if (name === "") return undefined;
    const known = accounts.lister.get(`${namespace}/${name}`);
    if (known && isServiceAccountToken(secret, known)) return known;
    try {
      const fresh = await resource(ctx.transport, serviceAccounts, namespace).get(name);
      return isServiceAccountToken(secret, fresh) ? fresh : undefined;
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  };

  /** The deleted tokens that their accounts may still list, by key. */
  const deleted = new Map<string, core.Secret>();

  /** Legacy ServiceAccounts list their tokens in `secrets`. */
  async function removeSecretReference(id: string): Promise<void> {
    const secret = deleted.get(id);
    const account = secret && (await accountOf(secret));
    const left = account?.secrets?.filter(({ name }) => name !== secret?.metadata.name) ?? [];
    if (account?.secrets && left.length < account.secrets.length)
      await execute(ctx.transport, sink, update(serviceAccounts, { ...account, secrets: left }));
    if (deleted.get(id) === secret) deleted.delete(id);
  }

  const queue = new WorkQueue(
    "serviceaccount_tokens_secret",
    async (id) => {
      const secret = tokens.lister.get(id);
      if (!secret) return removeSecretReference(id);
      deleted.delete(id);
      const { name = "" } = secret.metadata;
      if (secret.metadata.deletionTimestamp) return;
      const account = await accountOf(secret);
      if (!account) return void (await execute(ctx.transport, sink, remove(secrets, secret)));
      const next = await populateSecret(secret, account, rootCaPem, () => sign(account, name));
      if (next) await execute(ctx.transport, sink, update(secrets, next));
    },
    queueOptions(ctx, workers),
  );
  const enqueue = (secret: core.Secret) => queue.add(keyOf(secret));
  tokens.on({
    add: enqueue,
    update: (_, secret) => enqueue(secret),
    delete: (secret) => {
      deleted.set(keyOf(secret), secret);
      enqueue(secret);
    },
  });
  accounts.on({
    delete: ({ metadata }) => {
      for (const secret of tokens.lister.list(metadata.namespace ?? ""))
        if (secret.metadata.annotations?.[SERVICE_ACCOUNT_NAME_KEY] === metadata.name)
          enqueue(secret);
    },
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
