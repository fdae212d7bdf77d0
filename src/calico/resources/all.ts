import { bgpDefinitions } from "./bgp.ts";
import { clusterInformationDefinition } from "./cluster-information.ts";
import { clusterPolicyDefinition } from "./cluster-policy.ts";
import { felixDefinition } from "./felix-schema.ts";
import { ipamDefinitions } from "./ipam.ts";
import { kubeControllersDefinition } from "./kube-controllers.ts";
import { nodeStatusDefinition } from "./node-status.ts";
import { policyDefinitions, stagedDefinitions } from "./policies.ts";

/** The CRDs of all kinds that kubun's Calico supports. */
export const calicoCrds = [
  ...policyDefinitions,
  ...stagedDefinitions,
  clusterPolicyDefinition,
  ...bgpDefinitions,
  ...ipamDefinitions,
  felixDefinition,
  clusterInformationDefinition,
  kubeControllersDefinition,
  nodeStatusDefinition,
];
