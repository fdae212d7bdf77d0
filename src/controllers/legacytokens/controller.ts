// Once a day, invalidates or deletes auto-generated service account tokens that are no longer used.

import {
  INVALID_SINCE_LABEL,
  SERVICE_ACCOUNT_TOKEN_TYPE,
  TOKEN_TRACKING_CONFIG_MAP,
} from "../../api/rules/account-secrets.ts";
import { secretsOf } from "../../api/rules/pod-references.ts";
import { isNotFound } from "../../api/status.ts";
import { configMaps, pods, resource, secrets, serviceAccounts } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  executeEach,
  queueOptions,
} from "../framework/context.ts";
import type { Write } from "../framework/write.ts";
import { patch, remove } from "../framework/write.ts";
import { dayOf, evaluateToken, isTrackedForFullPeriod } from "./core.ts";

const INTERVAL = 86_400_000;

export function legacyTokenCleaner(ctx: ControllerContext, cleanUpPeriod: number): Controller {
  const sink = ctx.events("legacy-service-account-token-cleaner");
  const accounts = ctx.informers.for(serviceAccounts);
  const tokens = ctx.informers.for(secrets, {
    fieldSelector: `type=${SERVICE_ACCOUNT_TOKEN_TYPE}`,
  });
  const allPods = ctx.informers.for(pods);
  const trackedSince = async () => {
    try {
      return (
        await resource(ctx.transport, configMaps, "kube-system").get(TOKEN_TRACKING_CONFIG_MAP)
      ).data?.since;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return undefined;
    }
  };
  const queue = new WorkQueue(
    "legacy_service_account_token_cleaner",
    async () => {
      const now = ctx.clock.now();
      if (!isTrackedForFullPeriod(await trackedSince(), now, cleanUpPeriod))
        return { requeueAfter: INTERVAL };
      const writes: Write[] = [];
      const mounted = new Map<string, ReadonlySet<string>>();
      const mountedIn = (namespace: string): ReadonlySet<string> => {
        const names =
          mounted.get(namespace) ??
          new Set(allPods.lister.list(namespace).flatMap((pod) => [...secretsOf(pod)]));
        mounted.set(namespace, names);
        return names;
      };
      for (const secret of tokens.lister.list()) {
        const { namespace = "", name = "", uid, resourceVersion } = secret.metadata;
        const account = (accountName: string) => accounts.lister.get(`${namespace}/${accountName}`);
        const isMounted = () => mountedIn(namespace).has(name);
        const action = evaluateToken({ secret, account, isMounted, now, cleanUpPeriod });
        if (action === "keep") continue;
        const label = { metadata: { uid, labels: { [INVALID_SINCE_LABEL]: dayOf(now) } } };
        const write =
          action === "mark"
            ? patch(secrets, secret, "merge", label)
            : remove(secrets, secret, { preconditions: { resourceVersion } });
        writes.push(write);
      }
      await executeEach(ctx.transport, sink, writes);
      return { requeueAfter: INTERVAL };
    },
    { ...queueOptions(ctx, 1), isPeriodic: true },
  );
  return {
    start() {
      queue.add("all");
      queue.start();
    },
    stop: () => queue.stop(),
  };
}
