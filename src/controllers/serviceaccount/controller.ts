// Creates the ServiceAccount "default" in every namespace.
import { isNamespaceTerminating } from "../../api/status.ts";
import { keyOf, namespaces, serviceAccounts } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { create } from "../framework/write.ts";

const ACCOUNT = "default";

export function serviceAccountController(ctx: ControllerContext): Controller {
  const sink = ctx.events("serviceaccount-controller");
  const all = ctx.informers.for(namespaces);
  const accounts = ctx.informers.for(serviceAccounts);
  const queue = new WorkQueue(
    "serviceaccount",
    async (name) => {
      const namespace = all.lister.get(name);
      if (
        !namespace ||
        namespace.metadata.deletionTimestamp ||
        accounts.lister.get(`${name}/${ACCOUNT}`)
      )
        return;
      try {
        await execute(
          ctx.transport,
          sink,
          create(serviceAccounts, {
            apiVersion: "v1",
            kind: "ServiceAccount",
            metadata: { name: ACCOUNT, namespace: name },
          }),
        );
      } catch (error) {
        if (!isNamespaceTerminating(error)) throw error;
      }
    },
    queueOptions(ctx, 4),
  );
  all.on({ add: (n) => queue.add(keyOf(n)), update: (_, n) => queue.add(keyOf(n)) });
  accounts.on({
    delete: (a) => {
      if (a.metadata.name === ACCOUNT) queue.add(a.metadata.namespace ?? "");
    },
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
