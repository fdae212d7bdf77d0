// Builds an AllocationResult: the devices, their configuration and the node selector.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Candidate, Features, RequestData } from "./model.ts";

export interface DeviceResult {
  readonly requestData: RequestData;
  readonly candidate: Candidate;
  /** Set for a shared device. */
  readonly shareID?: string;
  readonly consumedCapacity?: Record<string, string>;
}

/** `selectedRequests` has the chosen subrequest of each request. */
export function buildAllocationResult(
  { spec }: resource.ResourceClaim,
  deviceResults: readonly DeviceResult[],
  selectedRequests: readonly RequestData[],
  node: core.Node,
  { compactConfig, taints }: Features,
): resource.AllocationResult {
  const all = [...classConfigs(selectedRequests), ...claimConfigs(spec.devices, selectedRequests)];
  const config = compactConfig ? compacted(all, selectedRequests) : all;
  const nodeSelector = createNodeSelector(deviceResults, node);
  return {
    devices: {
      results: deviceResults.map(
        ({ requestData: { name, request, adminAccess }, candidate, ...share }) => ({
          request: name,
          driver: candidate.driver,
          pool: candidate.pool.name,
          device: candidate.device.name,
          ...(adminAccess ? { adminAccess: true } : {}),
          ...(taints && request.tolerations?.length ? { tolerations: request.tolerations } : {}),
          ...(candidate.device.bindingConditions?.length
            ? {
                bindingConditions: candidate.device.bindingConditions,
                bindingFailureConditions: candidate.device.bindingFailureConditions,
              }
            : {}),
          ...(candidate.slice.spec.skipNodeOperations?.length
            ? { skipNodeOperations: candidate.slice.spec.skipNodeOperations }
            : {}),
          ...share,
        }),
      ),
      ...(config.length > 0 ? { config } : {}),
    },
    ...(nodeSelector ? { nodeSelector } : {}),
  };
}

/** Each class's configuration appears once, with the names of all requests that use the class. */
function classConfigs(
  selectedRequests: readonly RequestData[],
): resource.DeviceAllocationConfiguration[] {
  const classes = new Map(selectedRequests.map((p) => [p.class.metadata.name, p.class]));
  return [...classes.values()].flatMap(({ metadata, spec }) => {
    const requests = selectedRequests
      .filter((p) => p.class.metadata.name === metadata.name)
      .map((p) => p.name);
    return (spec.config ?? []).map((c) => ({ ...c, source: "FromClass" as const, requests }));
  });
}

/** As upstream, a claim's configuration is repeated for each chosen request that it names. */
const claimConfigs = (
  devices: resource.DeviceClaim | undefined,
  selectedRequests: readonly RequestData[],
): resource.DeviceAllocationConfiguration[] =>
  (devices?.config ?? []).flatMap((c) => {
    const { requests = [] } = c;
    const times = requests.length === 0 ? 1 : selectedRequests.filter(namedIn(requests)).length;
    return new Array<resource.DeviceAllocationConfiguration>(times).fill({
      ...c,
      source: "FromClaim",
    });
  });

const namedIn =
  (requests: readonly string[]) =>
  ({ name }: RequestData): boolean =>
    requests.includes(name) || requests.includes(name.split("/")[0]!);

const compacted = (
  config: readonly resource.DeviceAllocationConfiguration[],
  selectedRequests: readonly RequestData[],
): resource.DeviceAllocationConfiguration[] =>
  [...new Set(config)].map(({ requests = [], ...rest }) =>
    requests.length === 0 || selectedRequests.every(namedIn(requests))
      ? rest
      : { ...rest, requests },
  );

/** Returns undefined if the devices are available on all nodes. */
function createNodeSelector(
  deviceResults: readonly DeviceResult[],
  node: core.Node,
): core.NodeSelector | undefined {
  const fields: core.NodeSelectorRequirement[] = [];
  const expressions: core.NodeSelectorRequirement[] = [];
  for (const { candidate } of deviceResults) {
    const { nodeName, nodeSelector } = candidate.slice.spec.perDeviceNodeSelection
      ? candidate.device
      : candidate.slice.spec;
    if (nodeName || candidate.device.bindsToNode)
      return {
        nodeSelectorTerms: [
          {
            matchFields: [{ key: "metadata.name", operator: "In", values: [node.metadata.name!] }],
          },
        ],
      };
    const [term] = nodeSelector?.nodeSelectorTerms ?? [];
    addRequirements(fields, term?.matchFields);
    addRequirements(expressions, term?.matchExpressions);
  }
  if (fields.length + expressions.length === 0) return undefined;
  return {
    nodeSelectorTerms: [
      {
        ...(expressions.length > 0 ? { matchExpressions: expressions } : {}),
        ...(fields.length > 0 ? { matchFields: fields } : {}),
      },
    ],
  };
}

function addRequirements(
  into: core.NodeSelectorRequirement[],
  more: readonly core.NodeSelectorRequirement[] = [],
): void {
  const key = (r: core.NodeSelectorRequirement) =>
    JSON.stringify([r.key, r.operator, [...new Set(r.values)].sort()]);
  for (const r of more) if (!into.some((known) => key(known) === key(r))) into.push(r);
}
