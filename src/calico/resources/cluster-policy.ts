// ClusterNetworkPolicy, the successor of AdminNetworkPolicy: the standard channel of
// policy.networking.k8s.io/v1alpha2.
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  celValidations,
  clusterScopedCrd,
  integer,
  list,
  mapOf,
  object,
  type Schema,
  text,
} from "./schema.ts";

interface NamespacedPods {
  namespaceSelector?: metaV1.LabelSelector;
  podSelector: metaV1.LabelSelector;
}

/** Exactly one field is set. */
export interface ClusterPolicyPeer {
  namespaces?: metaV1.LabelSelector;
  pods?: NamespacedPods;
  /** Only for egress. */
  networks?: string[];
}

export interface DestinationPort {
  number?: number;
  range?: { start: number; end: number };
}

/** Exactly one field is set. */
export interface ClusterPolicyProtocol {
  tcp?: { destinationPort?: DestinationPort };
  udp?: { destinationPort?: DestinationPort };
  sctp?: { destinationPort?: DestinationPort };
  destinationNamedPort?: string;
}

export interface ClusterPolicyRule {
  name?: string;
  action: "Accept" | "Deny" | "Pass";
  protocols?: ClusterPolicyProtocol[];
}

export interface ClusterNetworkPolicy extends KubeObject {
  spec: {
    tier: "Admin" | "Baseline";
    /** Policies with lower values are evaluated first. */
    priority: number;
    subject: Omit<ClusterPolicyPeer, "networks">;
    ingress?: (ClusterPolicyRule & { from: ClusterPolicyPeer[] })[];
    egress?: (ClusterPolicyRule & { to: ClusterPolicyPeer[] })[];
  };
}

const requirement = object(
  {
    key: text(),
    operator: text({ enum: ["In", "NotIn", "Exists", "DoesNotExist"] }),
    values: list(text()),
  },
  { required: ["key", "operator"] },
);
export const selector = object({ matchExpressions: list(requirement), matchLabels: mapOf(text()) });
const exactlyOne = { minProperties: 1, maxProperties: 1 };
const listLimits = { minItems: 1, maxItems: 25 };

const pods = object(
  { namespaceSelector: selector, podSelector: selector },
  { required: ["podSelector"] },
);
const networks = list(
  {
    ...text({ maxLength: 43 }),
    ...celValidations(["isCIDR(self)", "Invalid CIDR format provided"]),
  },
  listLimits,
);

const port = integer(1, 65_535);
const range = object(
  { start: port, end: port },
  {
    required: ["start", "end"],
    ...celValidations(["self.start < self.end", "Start port must be less than End port"]),
  },
);
const withPort = object(
  { destinationPort: object({ number: port, range }, exactlyOne) },
  { minProperties: 1 },
);
const protocols = list(
  object(
    { tcp: withPort, udp: withPort, sctp: withPort, destinationNamedPort: text() },
    exactlyOne,
  ),
  listLimits,
);

const rules = (peersField: "from" | "to", peer: Schema) =>
  list(
    object(
      {
        name: text({ maxLength: 100 }),
        action: text({ enum: ["Accept", "Deny", "Pass"] }),
        protocols,
        [peersField]: list(object(peer as Record<string, Schema>, exactlyOne), listLimits),
      },
      { required: ["action", peersField] },
    ),
    { maxItems: 25 },
  );

export const clusterPolicyDefinition = clusterScopedCrd(
  "ClusterNetworkPolicy",
  object(
    {
      tier: text({ enum: ["Admin", "Baseline"] }),
      priority: integer(0, 1000),
      subject: object({ namespaces: selector, pods }, exactlyOne),
      ingress: rules("from", { namespaces: selector, pods }),
      egress: rules("to", { namespaces: selector, pods, networks }),
    },
    { required: ["tier", "priority", "subject"] },
  ),
  {
    plural: "clusternetworkpolicies",
    group: "policy.networking.k8s.io",
    version: "v1alpha2",
    shortNames: ["cnp"],
    columns: [
      { name: "Tier", type: "string", jsonPath: ".spec.tier" },
      { name: "Priority", type: "string", jsonPath: ".spec.priority" },
    ],
    // CRDs in k8s.io groups require this annotation.
    annotations: {
      "api-approved.kubernetes.io":
        "https://github.com/kubernetes-sigs/network-policy-api/pull/347",
    },
  },
);
