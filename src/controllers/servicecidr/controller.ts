// Maintains the Ready condition of ServiceCIDRs, and protects those in use from deletion.
import type * as networking from "../../api/gen/networking/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import { ipAddresses, keyOf, serviceCidrs } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { update, updateStatus, type Write } from "../framework/write.ts";
import { type Action, FINALIZER, nextAction } from "./core.ts";

export function serviceCidrController(ctx: ControllerContext): Controller {
  const sink = ctx.events("service-cidr-controller");
  const cidrs = ctx.informers.for(serviceCidrs);
  const addresses = ctx.informers.for(ipAddresses);
  const queue = new WorkQueue(
    "servicecidrs",
    async (name) => {
      const cidr = cidrs.lister.get(name);
      if (!cidr) return;
      const taken = addresses.lister.list().map((a) => a.metadata.name!);
      const step = nextAction(cidr, cidrs.lister.list(), taken, ctx.clock.now());
      if (step.do === "wait") return { requeueAfter: step.milliseconds };
      const write = writeOf(cidr, step, timestamp(ctx.clock.now()));
      if (write) await execute(ctx.transport, sink, write);
      return;
    },
    queueOptions(ctx, 5),
  );
  // A change to any ServiceCIDR, or the deletion of an IPAddress, can unblock the deletion of
  // another ServiceCIDR.
  const enqueueAll = () => {
    for (const cidr of cidrs.lister.list()) queue.add(keyOf(cidr));
  };
  const enqueueTerminating = () => {
    for (const cidr of cidrs.lister.list())
      if (cidr.metadata.deletionTimestamp) queue.add(keyOf(cidr));
  };
  cidrs.on({ add: enqueueAll, update: enqueueAll, delete: enqueueAll });
  addresses.on({ delete: enqueueTerminating });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

function writeOf(
  cidr: networking.ServiceCIDR,
  step: Action,
  lastTransitionTime: string,
): Write | undefined {
  const { finalizers = [] } = cidr.metadata;
  const withFinalizers = (list: string[]) =>
    update(serviceCidrs, { ...cidr, metadata: { ...cidr.metadata, finalizers: list } });
  if (step.do === "protect") return withFinalizers([...finalizers, FINALIZER]);
  if (step.do === "release") return withFinalizers(finalizers.filter((f) => f !== FINALIZER));
  if (step.do !== "report") return undefined;
  const others = (cidr.status?.conditions ?? []).filter((c) => c.type !== step.condition.type);
  return updateStatus(serviceCidrs, {
    ...cidr,
    status: { ...cidr.status, conditions: [...others, { ...step.condition, lastTransitionTime }] },
  });
}
