// No pod network: the user installs a CNI plugin, which connects pods and enforces network policies.
import { bridge } from "./bridge.ts";
import type { PodNetwork } from "./pod-network.ts";

export const none: PodNetwork = {
  // Plugins that put pods on a bridge expect this of the machine.
  sysctls: bridge.sysctls,
  checkKernel: async () => undefined,
  links: () => [],
  routes: () => [],
  join: async () => ({ plugins: () => [] }),
  remove: async () => {},
};
