// What upstream's client (libcalico-go's clientv3) demands of a written object, beyond its schema.
// Stored objects are not held to these rules.

import type { KubeObject } from "../../../api/object.ts";
import { calicoValueErrors } from "../../../api/rules/calico-validation.ts";
import { familyOf, overlaps, parseNetwork } from "../../../api/rules/ip.ts";
import type { FieldError } from "../../../api/status.ts";
import { prefixAdvertisementsOf } from "../../bgp/config/filters.ts";
import { ConfigWarnings } from "../../bgp/config/problems.ts";
import type { BgpConfiguration, BgpFilter } from "../../bgp/config/resources.ts";
import { type CalicoTier, tierOf } from "../../felix/convert/calico.ts";
import { builtinTiers } from "../../felix/graph/graph.ts";
import { NAMESPACE } from "../../felix/model/types.ts";
import type { IpPool } from "../../ipam/model/resources.ts";
import { isForLoadBalancers, poolOf } from "../../ipam/pools.ts";
import type { KubeControllersConfiguration } from "../../resources/kube-controllers.ts";
import { fieldError } from "../model/validation.ts";

const linkLocalRanges = ["169.254.0.0/16", "fe80::/10"];
const singletons = ["ClusterInformation", "IPAMConfiguration", "KubeControllersConfiguration"];
const clusterWideBgpFields = [
  "asNumber",
  "nodeToNodeMeshEnabled",
  "nodeMeshPassword",
  "nodeMeshMaxRestartTime",
  "serviceClusterIPs",
  "serviceExternalIPs",
  "serviceLoadBalancerIPs",
] as const;

function* poolErrors(pool: IpPool, old: IpPool | undefined): Iterable<FieldError> {
  const { network, blockSize } = poolOf(pool);
  if (!old) {
    const range = linkLocalRanges.find((cidr) => overlaps(network, parseNetwork(cidr)));
    if (range) yield fieldError("spec.cidr", `overlaps with the link-local range ${range}`);
    return;
  }
  if (poolOf(old).blockSize !== blockSize)
    yield fieldError(
      "spec.blockSize",
      "cannot be changed: create another pool and disable this one",
    );
  if (isForLoadBalancers(old) && !isForLoadBalancers(pool))
    yield fieldError("spec.allowedUses", "cannot be changed from LoadBalancer");
}

function* tierErrors(object: CalicoTier): Iterable<FieldError> {
  const { name, order, defaultAction } = tierOf(object);
  const builtIn = builtinTiers.get(name);
  if (builtIn && (order !== builtIn.order || defaultAction !== builtIn.defaultAction))
    yield fieldError(
      "spec",
      `the built-in tier must have the order ${builtIn.order}, and ${builtIn.defaultAction} by default`,
    );
}

function* nodeBgpErrors({ spec }: BgpConfiguration): Iterable<FieldError> {
  for (const field of clusterWideBgpFields) {
    const value = spec?.[field];
    if (Array.isArray(value) ? value.length > 0 : value !== undefined)
      yield fieldError(`spec.${field}`, "can be set only in the BGPConfiguration named default");
  }
}

/** The speaker would advertise the routes without these communities. */
function* communityErrors(configuration: BgpConfiguration): Iterable<FieldError> {
  const problems = new ConfigWarnings();
  prefixAdvertisementsOf(configuration, problems);
  for (const reason of problems.skipped.values())
    yield fieldError(
      "spec.prefixAdvertisements",
      `${reason}: use a value, or a name from spec.communities`,
    );
}

/** A rule for the other IP family would never match, and one that rejects would let routes leak. */
function* filterErrors({ spec = {} }: BgpFilter): Iterable<FieldError> {
  for (const list of ["importV4", "importV6", "exportV4", "exportV6"] as const)
    for (const [i, { cidr }] of (spec[list] ?? []).entries())
      if (cidr && familyOf(cidr) !== `IPv${list.at(-1)}`)
        yield fieldError(`spec.${list}[${i}].cidr`, `must be an IPv${list.at(-1)} CIDR`);
}

function* templateErrors({ spec }: KubeControllersConfiguration): Iterable<FieldError> {
  const templates = spec?.controllers?.node?.hostEndpoint?.templates ?? [];
  const names = new Set<string | undefined>();
  for (const [i, { generateName, interfaceCIDRs, interfacePattern }] of templates.entries()) {
    const path = `spec.controllers.node.hostEndpoint.templates[${i}]`;
    if (!generateName || names.has(generateName))
      yield fieldError(`${path}.generateName`, "must be set, and be unique");
    if (!interfaceCIDRs?.length && !interfacePattern)
      yield fieldError(path, "interfaceCIDRs or interfacePattern is required");
    names.add(generateName);
  }
}

/** @param old undefined for a new object */
export function* writeErrors(object: KubeObject, old?: KubeObject): Iterable<FieldError> {
  const { kind = "", metadata } = object;
  const isDefault = metadata.name === "default";
  if (singletons.includes(kind) && !isDefault) yield fieldError("metadata.name", "must be default");
  if (kind === "IPPool") yield* poolErrors(object as IpPool, old as IpPool | undefined);
  yield* calicoValueErrors(kind, object, old);
  if (kind === "Tier") yield* tierErrors(object);
  if (kind === "BGPConfiguration" && !isDefault) yield* nodeBgpErrors(object);
  if (kind === "BGPConfiguration") yield* communityErrors(object);
  if (kind === "BGPFilter") yield* filterErrors(object);
  if (kind.endsWith("NetworkSet") && metadata.labels?.[NAMESPACE] !== undefined)
    yield fieldError("metadata.labels", `${NAMESPACE} is not a valid label name`);
  if (kind === "KubeControllersConfiguration") yield* templateErrors(object);
}
