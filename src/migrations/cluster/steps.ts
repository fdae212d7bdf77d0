import { apiServerPort } from "./10-api-server-port.ts";
import { earlyKind } from "./10-early-kind.ts";
import { podSecurityExemptions } from "./10-pod-security-exemptions.ts";
import { privateKeys } from "./10-private-keys.ts";
import { saferDefaults } from "./10-safer-defaults.ts";
import { savedFlags } from "./10-saved-flags.ts";
import { unenforcedPolicies } from "./10-unenforced-policies.ts";
import { unfinishedWork } from "./10-unfinished-work.ts";
import { certificateHosts } from "./11-certificate-hosts.ts";
import { kubernetesVersion } from "./11-kubernetes-version.ts";
import { registryTags } from "./11-registry-tags.ts";
import type { ClusterMigration } from "./step.ts";

/** In the order in which they run. */
export const steps: readonly ClusterMigration[] = [
  // Format 10.
  earlyKind,
  unfinishedWork,
  apiServerPort,
  savedFlags,
  podSecurityExemptions,
  privateKeys,
  unenforcedPolicies,
  saferDefaults,
  // Format 11.
  certificateHosts,
  registryTags,
  kubernetesVersion,
];
