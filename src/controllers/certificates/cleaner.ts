// Deletes old CertificateSigningRequests.

import { certificateSigningRequests, keyOf } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { Buffer } from "../../platform/buffer.ts";
import { notAfterOf } from "../../platform/crypto/certificate-request.ts";
import type { Timer } from "../../platform/time/clock.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { remove } from "../framework/write.ts";
import { isExpired } from "./core.ts";

/** Milliseconds between checks of all CSRs. */
const POLLING_INTERVAL = 3_600_000;

export function certificateCleanerController(ctx: ControllerContext): Controller {
  const sink = ctx.events("certificate-controller");
  const { lister } = ctx.informers.for(certificateSigningRequests);
  let timer: Timer | undefined;
  const queue = new WorkQueue(
    "certificate_cleaner",
    async (name) => {
      const request = lister.get(name);
      if (!request) return;
      const { certificate } = request.status ?? {};
      const notAfter = certificate
        ? notAfterOf(Buffer.from(certificate, "base64").toString())
        : undefined;
      if (isExpired(request, notAfter, ctx.clock.now()))
        await execute(ctx.transport, sink, remove(certificateSigningRequests, request));
    },
    queueOptions(ctx, 1),
  );
  const enqueueAll = () => {
    for (const request of lister.list()) queue.add(keyOf(request));
    timer = ctx.clock.after(POLLING_INTERVAL, enqueueAll);
  };
  return {
    start() {
      queue.start();
      enqueueAll();
    },
    async stop() {
      timer?.cancel();
      await queue.stop();
    },
  };
}
