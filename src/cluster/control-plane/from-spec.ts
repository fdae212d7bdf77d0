// The control plane of kubun's own distribution, which takes its settings from the spec.

import { ADMIN_GROUP } from "../credentials/admin-spec.ts";
import { withFlagRules } from "../model/distribution.ts";
import { controlPlane } from "./control-plane.ts";
import type { PlaneInstance, StartedInstance } from "./start.ts";

export async function controlPlaneFromSpec(instance: PlaneInstance): Promise<StartedInstance> {
  const { cluster, pki, client, options } = instance;
  const plane = await controlPlane(await withFlagRules(cluster), pki, client, options);
  return {
    server: plane.api.address!,
    connect: () => plane.transport("system:kubun", ADMIN_GROUP),
    addListenAddress: (host) => plane.api.addListenAddress(host),
    enableLeaderElection: plane.enableLeaderElection,
  };
}
