import type { Features } from "../../api/features/gates.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import { CLASS_NAME, CONTROLLER, ingressFilter } from "../../gateway/model/ownership.ts";
import { Simulation, type SimulationOptions } from "../../simulation/mod.ts";
import { type ClusterSpec, isAddonEnabled } from "../model/spec.ts";
import { createClassOnce } from "./classes.ts";

const ownClass: networking.IngressClass = {
  metadata: { name: CLASS_NAME },
  spec: { controller: CONTROLLER },
};

/** Creates the default StorageClass and RuntimeClass, unless the spec disables them. */
export const createClasses = (spec: ClusterSpec, api: ApiTransport): Promise<unknown> =>
  Promise.all([
    isAddonEnabled(spec, "provisioner") && createClassOnce(api, "StorageClass"),
    isAddonEnabled(spec, "runtime-class") && createClassOnce(api, "RuntimeClass"),
  ]);

export const createSimulation = (
  spec: ClusterSpec,
  options: Omit<SimulationOptions, keyof Features>,
): Simulation =>
  new Simulation({
    ...clusterFeatures(spec),
    clusterDomain: spec.clusterDomain,
    ingressFilter: isAddonEnabled(spec, "gateway")
      ? (classes) => ingressFilter([ownClass, ...classes])
      : undefined,
    ...options,
  });
