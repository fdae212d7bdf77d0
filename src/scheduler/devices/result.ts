// What is stored of an allocation: the devices, their configuration, and the nodes
// that reach them.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import type { Candidate, Features, Wanted } from "./model.ts";

export interface Chosen {
  readonly wanted: Wanted;
  readonly at: Candidate;
  /** Of a device that others may have, too. */
  readonly shareID?: string;
  readonly consumedCapacity?: Record<string, string>;
}

/** `picked`: by request, the choice that it got. */
export function resultOf(
  { spec }: resource.ResourceClaim,
  chosen: readonly Chosen[],
  picked: readonly Wanted[],
  node: core.Node,
  { compactConfig }: Features,
): resource.AllocationResult {
  const all = [...ofClasses(picked), ...ofClaim(spec.devices, picked)];
  const config = compactConfig ? compacted(all, picked) : all;
  const nodeSelector = selectorOf(chosen, node);
  return {
    devices: {
      results: chosen.map(({ wanted: { name, request, admin }, at, ...part }) => ({
        request: name,
        driver: at.driver,
        pool: at.pool.name,
        device: at.device.name,
        ...(admin ? { adminAccess: true } : {}),
        ...(request.tolerations?.length ? { tolerations: request.tolerations } : {}),
        ...(at.device.bindingConditions?.length
          ? { bindingConditions: at.device.bindingConditions, bindingFailureConditions: at.device.bindingFailureConditions }
          : {}),
        ...(at.slice.spec.skipNodeOperations?.length ? { skipNodeOperations: at.slice.spec.skipNodeOperations } : {}),
        ...part,
      })),
      ...(config.length > 0 ? { config } : {}),
    },
    ...(nodeSelector ? { nodeSelector } : {}),
  };
}

/** Each class's once, with the names of all requests that it is for. */
function ofClasses(picked: readonly Wanted[]): resource.DeviceAllocationConfiguration[] {
  const classes = new Map(picked.map((p) => [p.class.metadata.name, p.class]));
  return [...classes.values()].flatMap(({ metadata, spec }) => {
    const requests = picked.filter((p) => p.class.metadata.name === metadata.name).map((p) => p.name);
    return (spec.config ?? []).map((c) => ({ ...c, source: "FromClass" as const, requests }));
  });
}

/** Those for the choices that were taken, once for each request that they name, as upstream has them. */
const ofClaim = (devices: resource.DeviceClaim | undefined, picked: readonly Wanted[]): resource.DeviceAllocationConfiguration[] =>
  (devices?.config ?? []).flatMap((c) => {
    const { requests = [] } = c;
    const times = requests.length === 0 ? 1 : picked.filter(namedIn(requests)).length;
    return new Array<resource.DeviceAllocationConfiguration>(times).fill({ ...c, source: "FromClaim" });
  });

const namedIn =
  (requests: readonly string[]) =>
  ({ name }: Wanted): boolean =>
    requests.includes(name) || requests.includes(name.split("/")[0]!);

const compacted = (
  config: readonly resource.DeviceAllocationConfiguration[],
  picked: readonly Wanted[],
): resource.DeviceAllocationConfiguration[] =>
  [...new Set(config)].map(({ requests = [], ...rest }) =>
    requests.length === 0 || picked.every(namedIn(requests)) ? rest : { ...rest, requests },
  );

/** Undefined where every node reaches them. */
function selectorOf(chosen: readonly Chosen[], node: core.Node): core.NodeSelector | undefined {
  const fields: core.NodeSelectorRequirement[] = [];
  const expressions: core.NodeSelectorRequirement[] = [];
  for (const { at } of chosen) {
    const { nodeName, nodeSelector } = at.slice.spec.perDeviceNodeSelection ? at.device : at.slice.spec;
    if (nodeName || at.device.bindsToNode)
      return { nodeSelectorTerms: [{ matchFields: [{ key: "metadata.name", operator: "In", values: [node.metadata.name!] }] }] };
    const [term] = nodeSelector?.nodeSelectorTerms ?? [];
    join(fields, term?.matchFields);
    join(expressions, term?.matchExpressions);
  }
  if (fields.length + expressions.length === 0) return undefined;
  return {
    nodeSelectorTerms: [
      { ...(expressions.length > 0 ? { matchExpressions: expressions } : {}), ...(fields.length > 0 ? { matchFields: fields } : {}) },
    ],
  };
}

function join(into: core.NodeSelectorRequirement[], more: readonly core.NodeSelectorRequirement[] = []): void {
  const key = (r: core.NodeSelectorRequirement) => JSON.stringify([r.key, r.operator, [...new Set(r.values)].sort()]);
  for (const r of more) if (!into.some((known) => key(known) === key(r))) into.push(r);
}
