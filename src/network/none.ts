// No pod network: the user installs a CNI plugin, which connects pods and enforces network
// policies.
import { bridge } from "./bridge.ts";
import type { PodNetwork } from "./pod-network.ts";

export const none: PodNetwork = {
  // CNI plugins that attach pods to a bridge expect these sysctls.
  sysctls: bridge.sysctls,
  checkKernel: async () => undefined,
  links: () => [],
  routes: () => [],
  join: async () => ({ plugins: () => [] }),
  remove: async () => {},
};
