// Decides which LoadBalancer Services get addresses from IPPools, and which addresses to keep,
// assign and release. It does no I/O.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  type Address,
  contains,
  type Family,
  formatAddress,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { allocationsOf } from "../ipam/block.ts";
import type { BlockSpec, IpPool } from "../ipam/model/resources.ts";
import { automaticPools, isForLoadBalancers, isNamedBy } from "../ipam/pools.ts";
import type { AssignIps } from "../resources/kube-controllers.ts";
import { digestOf } from "./digest.ts";

const CLASS = "calico";
const IPS_ANNOTATION = "projectcalico.org/loadBalancerIPs";
const poolAnnotations = {
  IPv4: "projectcalico.org/ipv4pools",
  IPv6: "projectcalico.org/ipv6pools",
} as const;

/** The inputs of an assignment, besides the Service itself. */
export interface AssignmentContext {
  assignIPs: AssignIps;
  pools: readonly IpPool[];
  namespaceLabels: Readonly<Record<string, string>>;
}

/** The IPAM handle of a Service, as upstream computes it. */
export const handleOf = ({ metadata: { name, namespace, uid } }: coreV1.Service): string =>
  `lb-${digestOf(`${name}-${namespace}-${uid}`.toLowerCase())}`;

/**
 * Returns the addresses in a block that are allocated to Services, each with its Service's
 * "namespace/name".
 */
export const serviceAllocationsIn = (
  block: BlockSpec,
): { service: string; handle: string; address: string }[] =>
  allocationsOf(block).flatMap(({ address, attribute: { handle_id: handle, secondary = {} } }) =>
    handle && secondary.service
      ? [
          {
            service: `${secondary.namespace}/${secondary.service}`,
            handle,
            address: formatAddress(address),
          },
        ]
      : [],
  );

const usablePools = (pools: readonly IpPool[]): IpPool[] =>
  pools.filter((pool) => isForLoadBalancers(pool) && !pool.metadata.deletionTimestamp);
const poolContains = ({ spec }: IpPool, address: Address): boolean =>
  contains(parseNetwork(spec.cidr), address);
const familiesOf = ({ spec }: coreV1.Service): Family[] =>
  (spec?.ipFamilies ?? ["IPv4"]) as Family[];
const ingressOf = ({ status }: coreV1.Service): readonly coreV1.LoadBalancerIngress[] =>
  status?.loadBalancer?.ingress ?? [];

const automaticPoolNames = (
  family: Family,
  { pools, namespaceLabels }: AssignmentContext,
): string[] =>
  automaticPools(usablePools(pools), {
    family,
    nodeLabels: {},
    namespaceLabels,
    use: "LoadBalancer",
  }).map(({ name }) => name);

/** Whether a Service selects Calico, has no preference, or selects another implementation. */
function requestedImplementation(
  { metadata, spec }: coreV1.Service,
  assignIPs: AssignIps,
): "calico" | "unspecified" | "other" {
  if (spec?.type !== "LoadBalancer" || (spec.loadBalancerClass ?? CLASS) !== CLASS) return "other";
  if (
    spec.loadBalancerClass ||
    [IPS_ANNOTATION, ...Object.values(poolAnnotations)].some((key) => metadata.annotations?.[key])
  )
    return "calico";
  return assignIPs === "AllServices" ? "unspecified" : "other";
}

/**
 * Whether Calico assigns this Service's addresses, so that other LoadBalancer controllers must skip
 * the Service.
 */
export function isManagedByCalico(service: coreV1.Service, context: AssignmentContext): boolean {
  const choice = requestedImplementation(service, context.assignIPs);
  if (choice !== "unspecified") return choice === "calico" && usablePools(context.pools).length > 0;
  return (
    ingressOf(service).length === 0 &&
    familiesOf(service).some((family) => automaticPoolNames(family, context).length > 0)
  );
}

/** A specific address, or any from these pools. */
export type AddressRequest = { address: Address } | { family: Family; pools: readonly string[] };

export interface LoadBalancerPlan {
  /**
   * False if another controller owns the status, in which case only Calico's addresses are removed
   * from it.
   */
  isManaged: boolean;
  /** The Service's current addresses that it keeps. The others are released. */
  keep: Address[];
  assign: AddressRequest[];
  /** Why the Service cannot get the address that it requests. */
  problem?: string;
}

/**
 * Parses an annotation as a JSON list of strings. Returns undefined if the annotation is missing or
 * lists nothing, and throws if it is invalid.
 */
function parseListAnnotation({ metadata }: coreV1.Service, key: string): string[] | undefined {
  const text = metadata.annotations?.[key];
  if (!text) return undefined;
  const invalid = `the annotation ${key} must be a JSON list of strings, not ${text}`;
  let list: unknown;
  try {
    list = JSON.parse(text) ?? [];
  } catch (cause) {
    throw new Error(invalid, { cause });
  }
  if (!Array.isArray(list) || list.some((item) => typeof item !== "string"))
    throw new Error(invalid);
  return list.length > 0 ? list : undefined;
}

function requestedAddresses(
  service: coreV1.Service,
  pools: readonly IpPool[],
): Address[] | undefined {
  const families = familiesOf(service);
  const listed = parseListAnnotation(service, IPS_ANNOTATION);
  // A manifest for dual-stack clusters has an address that a single-stack Service cannot use.
  const usable = listed?.filter((text) => {
    const address = parseAddress(text);
    return !address || families.includes(address.family);
  });
  const addresses = (usable?.length ? usable : listed)?.map((text) => {
    const address = parseAddress(text);
    if (!address || !families.includes(address.family))
      throw new Error(`${IPS_ANNOTATION}: ${text} is not an ${families.join(" or ")} address`);
    if (!pools.some((pool) => poolContains(pool, address)))
      throw new Error(
        `${IPS_ANNOTATION}: ${text} is in no IPPool with allowedUses: [LoadBalancer]`,
      );
    return address;
  });
  if (addresses && new Set(addresses.map(({ family }) => family)).size < addresses.length)
    throw new Error(`${IPS_ANNOTATION}: a Service can have only one address of each IP family`);
  return addresses;
}

function requestedPools(
  service: coreV1.Service,
  family: Family,
  pools: readonly IpPool[],
): IpPool[] | undefined {
  return parseListAnnotation(service, poolAnnotations[family])?.map((wanted) => {
    const found = pools.find((pool) => isNamedBy(pool, wanted));
    if (!found || parseNetwork(found.spec.cidr).family !== family)
      throw new Error(
        `${poolAnnotations[family]}: ${wanted} is not an ${family} IPPool with allowedUses: [LoadBalancer]`,
      );
    return found;
  });
}

/**
 * Throws an Error for an invalid annotation. The caller then leaves the Service unchanged.
 * @param allocated the addresses that IPAM has allocated to the Service's handle
 */
export function planLoadBalancer(
  service: coreV1.Service,
  allocated: readonly Address[],
  context: AssignmentContext,
): LoadBalancerPlan {
  const pools = usablePools(context.pools);
  const choice = requestedImplementation(service, context.assignIPs);
  const unmanaged: LoadBalancerPlan = { isManaged: false, keep: [], assign: [] };
  if (choice === "calico" && pools.length === 0)
    return { ...unmanaged, problem: "no IPPool has allowedUses: [LoadBalancer]" };
  const isAllocated = (address: Address) =>
    allocated.some(({ family, value }) => family === address.family && value === address.value);
  const isForeign = ({ ip = "" }: coreV1.LoadBalancerIngress) => {
    const address = parseAddress(ip);
    return !address || !(isAllocated(address) || pools.some((pool) => poolContains(pool, address)));
  };
  // Leave another controller's address alone. Upstream overwrites it, and the two controllers then
  // fight over the status.
  if (
    choice === "other" ||
    pools.length === 0 ||
    (choice === "unspecified" && ingressOf(service).some(isForeign))
  )
    return unmanaged;

  const addresses = requestedAddresses(service, pools);
  if (addresses)
    return {
      isManaged: true,
      keep: addresses.filter(isAllocated),
      assign: addresses.filter((a) => !isAllocated(a)).map((address) => ({ address })),
    };
  const plan: LoadBalancerPlan = { isManaged: true, keep: [], assign: [] };
  for (const family of familiesOf(service)) {
    const requested = requestedPools(service, family, pools);
    const mayKeep = (address: Address) =>
      requested?.some((pool) => poolContains(pool, address)) ??
      !pools.some((pool) => pool.spec.assignmentMode === "Manual" && poolContains(pool, address));
    const kept = allocated.find((address) => address.family === family && mayKeep(address));
    const names =
      requested?.map(({ metadata }) => metadata.name!) ?? automaticPoolNames(family, context);
    if (kept) plan.keep.push(kept);
    else if (names.length > 0) plan.assign.push({ family, pools: names });
    else if (choice === "calico")
      plan.problem = `no enabled ${family} IPPool for LoadBalancers is automatic and selects the namespace`;
  }
  return plan;
}

/**
 * Returns the new ingress list, or undefined if the status is up-to-date.
 * @param addresses the Service's current addresses
 * @param released the addresses that are about to be released
 */
export function nextIngress(
  service: coreV1.Service,
  isManaged: boolean,
  addresses: readonly Address[],
  released: readonly Address[],
): coreV1.LoadBalancerIngress[] | undefined {
  const current = ingressOf(service);
  const next = isManaged
    ? familiesOf(service).flatMap((family) =>
        addresses.filter((a) => a.family === family).map((a) => ({ ip: formatAddress(a) })),
      )
    : current.filter(({ ip }) => !released.some((address) => formatAddress(address) === ip));
  return next.length === current.length &&
    next.every(({ ip }) => current.some((entry) => entry.ip === ip))
    ? undefined
    : next;
}
