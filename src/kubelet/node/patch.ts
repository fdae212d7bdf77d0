// The strategic merge patches for a kubelet's Node. They have only what differs, because the
// controllers and the users write to the same Node between the kubelet's read and its patch.

import { deepEqual, isObject } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { PROVIDED_IP_ANNOTATION } from "./addresses.ts";
import { isKubeletCondition, type NodeInput, platformLabels } from "./status.ts";

type Patch = Record<string, unknown>;

/** Lists are replaced, and null removes a field. Undefined if nothing differs. */
function difference(before: object = {}, after: object = {}): Patch | undefined {
  const patch: Patch = {};
  for (const key of Object.keys({ ...before, ...after })) {
    const old = (before as Patch)[key];
    const value = (after as Patch)[key];
    if (deepEqual(old, value)) continue;
    patch[key] = isObject(old) && isObject(value) ? difference(old, value) : (value ?? null);
  }
  return Object.keys(patch).length > 0 ? patch : undefined;
}

/** Sets these labels and annotations, and keeps the others. */
function metadataPatch(
  { metadata }: coreV1.Node,
  labels: object | undefined,
  annotations: object | undefined,
): Patch | undefined {
  const changes = {
    labels: difference(metadata.labels, { ...metadata.labels, ...labels }),
    annotations: difference(metadata.annotations, { ...metadata.annotations, ...annotations }),
  };
  return difference({}, changes);
}

/** Brings a Node that exists, such as one that `kubun join` created, in line with `wanted`. */
export function registrationPatch(stored: coreV1.Node, wanted: coreV1.Node): Patch | undefined {
  const metadata = metadataPatch(stored, wanted.metadata.labels, wanted.metadata.annotations);
  const providerID = stored.spec?.providerID ? undefined : wanted.spec?.providerID;
  return difference({}, { metadata, spec: providerID ? { providerID } : undefined });
}

const withoutHeartbeat = (condition: coreV1.NodeCondition | undefined): object => ({
  ...condition,
  lastHeartbeatTime: "",
});

/**
 * Returns the patch of the status subresource, or undefined if only the heartbeats differ.
 * @param isDue whether to send the heartbeats even so
 */
export function statusPatch(
  stored: coreV1.Node,
  { conditions = [], addresses = [], ...rest }: coreV1.NodeStatus,
  { machine, annotations }: Pick<NodeInput, "machine" | "annotations">,
  isDue: boolean,
): Patch | undefined {
  const {
    conditions: storedConditions,
    addresses: storedAddresses,
    ...storedRest
  } = stored.status ?? {};
  const own = conditions.filter(isKubeletCondition);
  const hasSameConditions = own.every((condition) => {
    const old = storedConditions?.find(({ type }) => type === condition.type);
    return deepEqual(withoutHeartbeat(old), withoutHeartbeat(condition));
  });
  const hasSameAddresses = deepEqual(storedAddresses, addresses);
  const changes = difference(storedRest, rest);
  const metadata = metadataPatch(stored, platformLabels(machine), {
    [PROVIDED_IP_ANNOTATION]: annotations?.[PROVIDED_IP_ANNOTATION],
  });
  if (hasSameConditions && hasSameAddresses && !changes && !metadata && !isDue) return undefined;
  return {
    ...(metadata && { metadata }),
    status: {
      ...changes,
      conditions: own,
      // They merge by type, which two addresses can share.
      ...(!hasSameAddresses && { addresses: [{ $patch: "replace" }, ...addresses] }),
    },
  };
}
