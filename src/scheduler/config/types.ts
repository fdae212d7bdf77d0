// The profiles and extenders of a KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1).
// Generic settings, such as leader election, are flags.

import type { Shape } from "../../api/config/shape.ts";
import type * as core from "../../api/gen/core/v1.ts";

/** The framework's extension points, in execution order. */
export const extensionPoints = [
  "preEnqueue",
  "queueSort",
  "preFilter",
  "filter",
  "postFilter",
  "preScore",
  "score",
  "reserve",
  "permit",
  "preBind",
  "bind",
  "postBind",
] as const;
export type ExtensionPoint = (typeof extensionPoints)[number];

export interface PluginRef {
  name: string;
  weight?: number;
}
export interface PluginSet {
  enabled?: PluginRef[];
  disabled?: PluginRef[];
}
export type PluginSets = { readonly [P in ExtensionPoint | "multiPoint"]?: PluginSet };

export interface ProfileConfig {
  schedulerName?: string;
  percentageOfNodesToScore?: number;
  plugins?: PluginSets;
  pluginConfig?: { name: string; args?: object }[];
}

export interface ExtenderConfig {
  urlPrefix: string;
  filterVerb?: string;
  preemptVerb?: string;
  prioritizeVerb?: string;
  weight?: number;
  bindVerb?: string;
  enableHTTPS?: boolean;
  tlsConfig?: {
    insecure?: boolean;
    serverName?: string;
    certFile?: string;
    keyFile?: string;
    caFile?: string;
    /** The *Data fields are base64. */
    certData?: string;
    keyData?: string;
    caData?: string;
  };
  httpTimeout?: string;
  nodeCacheCapable?: boolean;
  managedResources?: { name: string; ignoredByScheduler?: boolean }[];
  ignorable?: boolean;
}

/** The fields of a KubeSchedulerConfiguration. */
export interface SchedulerConfiguration {
  percentageOfNodesToScore?: number;
  podInitialBackoffSeconds?: number;
  podMaxBackoffSeconds?: number;
  profiles?: ProfileConfig[];
  extenders?: ExtenderConfig[];
}

export interface ResourceSpec {
  name: string;
  weight?: number;
}
/** Utilization in percent, score from 0 to 10. */
export interface ShapePoint {
  utilization: number;
  score: number;
}

/** Arguments of the built-in plugins that have any. */
export interface PluginArgs {
  DefaultPreemption: { minCandidateNodesPercentage?: number; minCandidateNodesAbsolute?: number };
  DynamicResources: { filterTimeout?: string; bindingTimeout?: string };
  InterPodAffinity: {
    hardPodAffinityWeight?: number;
    ignorePreferredTermsOfExistingPods?: boolean;
  };
  NodeAffinity: { addedAffinity?: core.NodeAffinity };
  NodeResourcesBalancedAllocation: { resources?: ResourceSpec[] };
  NodeResourcesFit: {
    ignoredResources?: string[];
    ignoredResourceGroups?: string[];
    scoringStrategy?: {
      type?: string;
      resources?: ResourceSpec[];
      requestedToCapacityRatio?: { shape?: ShapePoint[] };
    };
  };
  PodTopologySpread: {
    defaultConstraints?: core.TopologySpreadConstraint[];
    defaultingType?: string;
  };
  VolumeBinding: { bindTimeoutSeconds?: number; shape?: ShapePoint[] };
}

const plugins: Shape = [{ name: "string", weight: "integer" }];
const pluginSet: Shape = { enabled: plugins, disabled: plugins };
const resources: Shape = [{ name: "string", weight: "integer" }];
const curve: Shape = [{ utilization: "integer", score: "integer" }];
const requirements: Shape = [{ key: "string", operator: "string", values: ["string"] }];
const nodeTerm: Shape = { matchExpressions: requirements, matchFields: requirements };

export const configurationShape: Shape = {
  percentageOfNodesToScore: "integer",
  podInitialBackoffSeconds: "integer",
  podMaxBackoffSeconds: "integer",
  profiles: [
    {
      schedulerName: "string",
      percentageOfNodesToScore: "integer",
      plugins: Object.fromEntries(
        [...extensionPoints, "multiPoint"].map((point) => [point, pluginSet]),
      ),
      pluginConfig: [{ name: "string", args: "any" }],
    },
  ],
  extenders: [
    {
      urlPrefix: "string",
      filterVerb: "string",
      preemptVerb: "string",
      prioritizeVerb: "string",
      weight: "integer",
      bindVerb: "string",
      enableHTTPS: "boolean",
      tlsConfig: {
        insecure: "boolean",
        serverName: "string",
        certFile: "string",
        keyFile: "string",
        caFile: "string",
        certData: "string",
        keyData: "string",
        caData: "string",
      },
      httpTimeout: "duration",
      nodeCacheCapable: "boolean",
      managedResources: [{ name: "string", ignoredByScheduler: "boolean" }],
      ignorable: "boolean",
    },
  ],
};

const meta: Shape = { kind: "string", apiVersion: "string" };
const args = (fields: Readonly<Record<string, Shape>>): Shape => ({
  ...(meta as object),
  ...fields,
});

export const argsShapes: Readonly<Record<keyof PluginArgs, Shape>> = {
  DefaultPreemption: args({
    minCandidateNodesPercentage: "integer",
    minCandidateNodesAbsolute: "integer",
  }),
  DynamicResources: args({ filterTimeout: "duration", bindingTimeout: "duration" }),
  InterPodAffinity: args({
    hardPodAffinityWeight: "integer",
    ignorePreferredTermsOfExistingPods: "boolean",
  }),
  NodeAffinity: args({
    addedAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [nodeTerm] },
      preferredDuringSchedulingIgnoredDuringExecution: [
        { weight: "integer", preference: nodeTerm },
      ],
    },
  }),
  NodeResourcesBalancedAllocation: args({ resources }),
  NodeResourcesFit: args({
    ignoredResources: ["string"],
    ignoredResourceGroups: ["string"],
    scoringStrategy: { type: "string", resources, requestedToCapacityRatio: { shape: curve } },
  }),
  PodTopologySpread: args({
    defaultConstraints: [
      {
        maxSkew: "integer",
        topologyKey: "string",
        whenUnsatisfiable: "string",
        labelSelector: "any",
        minDomains: "integer",
        nodeAffinityPolicy: "string",
        nodeTaintsPolicy: "string",
        matchLabelKeys: ["string"],
      },
    ],
    defaultingType: "string",
  }),
  VolumeBinding: args({ bindTimeoutSeconds: "integer", shape: curve }),
};
