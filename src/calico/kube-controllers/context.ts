// The context of Calico's controllers.

import type { EventSink } from "../../client/events.ts";
import type { InformerFactory } from "../../client/informer.ts";
import { type Collection, collection } from "../../client/resources.ts";
import type { Logger } from "../../platform/log.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { CalicoHostEndpoint } from "../felix/convert/calico.ts";

export interface Context {
  informers: InformerFactory;
  events: EventSink;
  clock: Clock;
  log: Logger;
  /**
   * Overrides the KubeControllersConfiguration's `controllers.node.hostEndpoint`, as upstream's
   * AUTO_HOST_ENDPOINTS does.
   */
  autoHostEndpoints?: "Enabled" | "Disabled" | undefined;
}

export const hostEndpoints: Collection<CalicoHostEndpoint> = collection(
  "projectcalico.org",
  "v3",
  "hostendpoints",
  "HostEndpoint",
  "Cluster",
);
