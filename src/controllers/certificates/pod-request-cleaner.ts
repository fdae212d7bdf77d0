// Deletes PodCertificateRequests older than MAX_AGE. A kubelet that has no certificate by then
// creates a new request.
import { keyOf, podCertificateRequests } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { remove } from "../framework/write.ts";

/** The age in milliseconds at which a request is deleted. */
const MAX_AGE = 15 * 60_000;

export function podCertificateRequestCleaner(ctx: ControllerContext): Controller {
  const sink = ctx.events("podcertificaterequestcleaner");
  const requests = ctx.informers.for(podCertificateRequests);
  const queue: WorkQueue = new WorkQueue(
    "podcertificaterequest_cleaner",
    async (key) => {
      const request = requests.lister.get(key);
      if (!request) return;
      const left = Date.parse(request.metadata.creationTimestamp!) + MAX_AGE - ctx.clock.now();
      if (left > 0) queue.addAfter(key, left);
      else await execute(ctx.transport, sink, remove(podCertificateRequests, request));
    },
    queueOptions(ctx, 1),
  );
  requests.on({ add: (request) => queue.add(keyOf(request)) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
