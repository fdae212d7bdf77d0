// Deletes expired bootstrap tokens (k8s.io/kubernetes/pkg/controller/bootstrap, tokencleaner.go).
import { BOOTSTRAP_TOKEN, bootstrapTokenExpiration } from "../../api/rules/bootstrap-tokens.ts";
import { keyOf, secrets } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { remove } from "../framework/write.ts";

export function tokenCleaner(ctx: ControllerContext): Controller {
  const sink = ctx.events("token-cleaner");
  const tokens = ctx.informers.for(secrets, {
    namespace: "kube-system",
    fieldSelector: `type=${BOOTSTRAP_TOKEN}`,
  });
  const queue = new WorkQueue(
    "token_cleaner",
    async (key) => {
      const token = tokens.lister.get(key);
      if (!token) return;
      const ttl = bootstrapTokenExpiration(token) - ctx.clock.now();
      if (ttl > 0) return Number.isFinite(ttl) ? { requeueAfter: ttl } : undefined;
      await execute(ctx.transport, sink, remove(secrets, token));
      return;
    },
    queueOptions(ctx, 1),
  );
  tokens.on({ add: (t) => queue.add(keyOf(t)), update: (_, t) => queue.add(keyOf(t)) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
