// Maintains the Ready condition of ServiceCIDRs, and protects those in use from deletion.
import type * as networking from "../../api/gen/networking/v1.ts";
import { isClusterIp } from "../../api/rules/ip-addresses.ts";
import { timestamp } from "../../api/rules/time.ts";
import { referenceTo } from "../../client/events.ts";
import { ipAddresses, keyOf, serviceCidrs } from "../../client/resources.ts";
import { isStaleWrite, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { apply, update, type Write } from "../framework/write.ts";
import { type Action, FINALIZER, nextAction } from "./core.ts";

const NAME = "service-cidr-controller";

export function serviceCidrController(ctx: ControllerContext): Controller {
  const sink = ctx.events(NAME);
  const cidrs = ctx.informers.for(serviceCidrs);
  const addresses = ctx.informers.for(ipAddresses);
  const queue = new WorkQueue(
    "servicecidrs",
    async (name) => {
      const cidr = cidrs.lister.get(name);
      if (!cidr) return;
      const taken = addresses.lister.list().filter(isClusterIp).map(keyOf);
      const step = nextAction(cidr, cidrs.lister.list(), taken, ctx.clock.now());
      if (step.do === "wait") return { requeueAfter: step.milliseconds };
      const write = writeOf(cidr, step, timestamp(ctx.clock.now()));
      try {
        if (write) await execute(ctx.transport, sink, write);
      } catch (error) {
        if (step.do === "report" && !isStaleWrite(error)) {
          const message = `The ServiceCIDR Status can not be set to Ready=${step.condition.status}`;
          sink.event(
            referenceTo(cidr, serviceCidrs),
            "Warning",
            "KubernetesServiceCIDRError",
            message,
          );
        }
        throw error;
      }
      return;
    },
    queueOptions(ctx, 5),
  );
  // Other ServiceCIDRs and the IPAddresses decide whether a ServiceCIDR can be deleted.
  const enqueueAll = () => {
    for (const cidr of cidrs.lister.list()) queue.add(keyOf(cidr));
  };
  const enqueueTerminating = () => {
    for (const cidr of cidrs.lister.list())
      if (cidr.metadata.deletionTimestamp) queue.add(keyOf(cidr));
  };
  cidrs.on({ add: enqueueAll, update: enqueueAll, delete: enqueueAll });
  addresses.on({ add: enqueueTerminating, delete: enqueueTerminating });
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
  const status = { conditions: [{ ...step.condition, lastTransitionTime }] };
  return apply(serviceCidrs, cidr, { status }, { manager: NAME, subresource: "status" });
}
