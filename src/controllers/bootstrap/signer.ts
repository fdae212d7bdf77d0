// Signs the cluster-info ConfigMap with each bootstrap token, for the discovery of `kubeadm join`
// (k8s.io/kubernetes/pkg/controller/bootstrap, bootstrapsigner.go).
import type * as core from "../../api/gen/core/v1.ts";
import {
  BOOTSTRAP_PREFIX,
  BOOTSTRAP_TOKEN,
  bootstrapField,
  bootstrapTokenExpiration,
} from "../../api/rules/bootstrap-tokens.ts";
import { configMaps, keyOf, secrets } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { Buffer } from "../../platform/buffer.ts";
import { createHmac } from "../../platform/hash.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { update } from "../framework/write.ts";

const CLUSTER_INFO = "kube-public/cluster-info";
const SIGNATURE_KEY_PREFIX = "jws-kubeconfig-";

const base64url = (text: string) => Buffer.from(text).toString("base64url");

/** A JWS with detached content (RFC 7515, appendix F). */
function computeDetachedSignature(content: string, id: string, secret: string): string {
  const header = base64url(JSON.stringify({ alg: "HS256", kid: id }));
  return `${header}..${createHmac("sha256", secret)
    .update(`${header}.${base64url(content)}`)
    .digest("base64url")}`;
}

/** Returns the ID and the secret of each token that may sign. */
const signingTokens = (
  tokens: readonly core.Secret[],
  now: number,
): [id: string, secret: string][] =>
  tokens
    .filter(
      (t) =>
        bootstrapField(t, "usage-bootstrap-signing") === "true" &&
        bootstrapTokenExpiration(t) > now,
    )
    .filter((t) => t.metadata.name === `${BOOTSTRAP_PREFIX}${bootstrapField(t, "token-id")}`)
    .map((t): [string, string] => [
      bootstrapField(t, "token-id"),
      bootstrapField(t, "token-secret"),
    ])
    .filter(([id, secret]) => /^[a-z0-9]{6}$/.test(id) && secret !== "");

/** Returns the ConfigMap with one signature per token, or undefined if it is up to date. */
export function signConfigMap(
  info: core.ConfigMap,
  tokens: readonly core.Secret[],
  now: number,
): core.ConfigMap | undefined {
  const { kubeconfig } = info.data ?? {};
  if (kubeconfig === undefined) return undefined;
  const others = Object.entries(info.data ?? {}).filter(
    ([key]) => !key.startsWith(SIGNATURE_KEY_PREFIX),
  );
  const data = Object.fromEntries([
    ...others,
    ...signingTokens(tokens, now).map(([id, secret]) => [
      `${SIGNATURE_KEY_PREFIX}${id}`,
      computeDetachedSignature(kubeconfig, id, secret),
    ]),
  ]);
  const keys = Object.keys(data);
  const isSame =
    keys.length === Object.keys(info.data ?? {}).length &&
    keys.every((key) => info.data?.[key] === data[key]);
  return isSame ? undefined : { ...info, data };
}

export function bootstrapSigner(ctx: ControllerContext): Controller {
  const sink = ctx.events("bootstrap-signer");
  const [namespace, name] = CLUSTER_INFO.split("/");
  const info = ctx.informers.for(configMaps, { namespace, fieldSelector: `metadata.name=${name}` });
  const tokens = ctx.informers.for(secrets, {
    namespace: "kube-system",
    fieldSelector: `type=${BOOTSTRAP_TOKEN}`,
  });
  const queue = new WorkQueue(
    "bootstrap_signer_queue",
    async (key) => {
      const configMap = info.lister.get(key);
      if (!configMap) return;
      const now = ctx.clock.now();
      const next = signConfigMap(configMap, tokens.lister.list(), now);
      if (next) await execute(ctx.transport, sink, update(configMaps, next));
      const nextExpiration = Math.min(
        ...tokens.lister
          .list()
          .map(bootstrapTokenExpiration)
          .filter((at) => at > now),
      );
      return Number.isFinite(nextExpiration) ? { requeueAfter: nextExpiration - now } : undefined;
    },
    queueOptions(ctx, 1),
  );
  info.on({ add: (o) => queue.add(keyOf(o)), update: (_, o) => queue.add(keyOf(o)) });
  const enqueue = () => queue.add(CLUSTER_INFO);
  tokens.on({ add: enqueue, update: enqueue, delete: enqueue });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
