// Chooses a LoadBalancer Service's addresses from the configured CIDRs. Like cluster IPs, each is
// recorded as an IPAddress object.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  addressCount,
  contains,
  type Family,
  formatAddress,
  formatNetwork,
  type Network,
  nthAddress,
  parseAddress,
} from "../../api/rules/ip.ts";

/**
 * The `spec.loadBalancerClass` that selects this controller. Services without a loadBalancerClass
 * are handled too.
 */
export const LOAD_BALANCER_CLASS = "kubun.dev/load-balancer";

export interface AddressInput {
  /** Undefined if the Service was deleted. */
  service: coreV1.Service | undefined;
  /** The addresses that are already allocated to the Service. */
  allocated: readonly string[];
  isTaken(ip: string): boolean;
  /** Whether another controller serves the Service. */
  isExternallyManaged?: boolean | undefined;
  /** The CIDRs to allocate from, at most one per IP family. */
  networks: readonly Network[];
  /** Moves the first address within the upper half of its CIDR. */
  seed?: number | undefined;
  /** A node's address, which Services share in addition to their own addresses. */
  sharedNodeIp?:
    | {
        ip: string /** The other Services that use the address. */;
        otherServices: readonly coreV1.Service[];
      }
    | undefined;
}

export interface AddressPlan {
  /** Addresses to allocate. */
  toAllocate: string[];
  /** The new `status.loadBalancer.ingress`, or undefined if it is up to date. */
  ingress?: coreV1.LoadBalancerIngress[];
  /** Addresses to release after the status update. */
  toRelease: string[];
  /** Explains why the Service does not get a requested address. */
  warning?: string;
}

const wantsLoadBalancer = ({ metadata, spec }: coreV1.Service): boolean =>
  spec?.type === "LoadBalancer" &&
  !metadata.deletionTimestamp &&
  (spec.loadBalancerClass === undefined || spec.loadBalancerClass === LOAD_BALANCER_CLASS);

const familiesOf = (spec: coreV1.ServiceSpec | undefined): readonly string[] =>
  spec?.ipFamilies ?? [parseAddress(spec?.clusterIP ?? "")?.family ?? "IPv4"];

/**
 * Searches from the end of the CIDR, where the API server is least likely to allocate cluster IPs.
 */
function lastFree(network: Network, isTaken: (ip: string) => boolean, seed = 0): string {
  // Skip the network address and the IPv4 broadcast address.
  const count = addressCount(network) - 2n;
  const skipped = BigInt(seed) % (count / 2n + 1n);
  for (let i = 0n; i < count; i++) {
    const ip = formatAddress(nthAddress(network, count - ((skipped + i) % count)));
    if (!isTaken(ip)) return ip;
  }
  throw new Error(`no addresses are left in ${formatNetwork(network)}`);
}

/**
 * The ports of SSH, the API server and the kubelet. A Service on one of them would lock the
 * administrator out.
 */
const reservedPorts = [22, 6443, 10250];

const portsOf = ({ spec }: coreV1.Service): string[] =>
  (spec?.ports ?? []).map(({ port, protocol = "TCP" }) => `${port}/${protocol}`);
const creationOrder = ({ metadata }: coreV1.Service) =>
  `${metadata.creationTimestamp} ${metadata.namespace}/${metadata.name}`;

export const hasAddress = (service: coreV1.Service, address: string): boolean =>
  service.status?.loadBalancer?.ingress?.some(({ ip }) => ip === address) === true;

/**
 * Returns why a Service cannot use the shared address. A Service keeps a port that it already uses;
 * in a tie, the older wins.
 */
function portConflict(
  service: coreV1.Service,
  { ip, otherServices }: NonNullable<AddressInput["sharedNodeIp"]>,
): string | undefined {
  const competitors = hasAddress(service, ip)
    ? otherServices.filter((other) => creationOrder(other) < creationOrder(service))
    : otherServices;
  for (const port of portsOf(service)) {
    if (reservedPorts.some((reserved) => port === `${reserved}/TCP`))
      return `port ${port} of ${ip} is reserved for the node`;
    const { namespace, name } =
      competitors.find((other) => portsOf(other).includes(port))?.metadata ?? {};
    if (name) return `port ${port} of ${ip} is in use by Service ${namespace}/${name}`;
  }
  return undefined;
}

/** Throws an Error with a user-facing message if no address is available. */
export function planAddresses({
  service,
  allocated,
  isTaken,
  isExternallyManaged,
  networks,
  seed,
  sharedNodeIp,
}: AddressInput): AddressPlan {
  const ingress = service?.status?.loadBalancer?.ingress ?? [];
  const networkOf = (ip: string) => {
    const address = parseAddress(ip);
    return address && networks.find((n) => contains(n, address));
  };
  // A foreign address in the status means that another controller serves the Service.
  const isForeign =
    ingress.length > 0 && !ingress.some(({ ip = "" }) => allocated.includes(ip) || networkOf(ip));
  if (!service || !wantsLoadBalancer(service) || isForeign || isExternallyManaged) {
    const isStale = service !== undefined && ingress.some(({ ip = "" }) => allocated.includes(ip));
    return { toAllocate: [], toRelease: [...allocated], ...(isStale ? { ingress: [] } : {}) };
  }
  const requested = service.spec?.loadBalancerIP || undefined;
  const isFree = (ip: string) => allocated.includes(ip) || !isTaken(ip);
  const current = [...ingress.map(({ ip = "" }) => ip), ...allocated].filter(isFree);
  const choose = (network: Network): string => {
    if (requested && networkOf(requested) === network) {
      const ip = formatAddress(parseAddress(requested)!);
      if (!isFree(ip))
        throw new Error(
          `spec.loadBalancerIP ${requested} is in use: see 'kubectl get ipaddress ${ip}'`,
        );
      return ip;
    }
    return current.find((ip) => networkOf(ip) === network) ?? lastFree(network, isTaken, seed);
  };
  const serviceNetworks = familiesOf(service.spec).flatMap(
    (family) => networks.find((n) => n.family === (family as Family)) ?? [],
  );
  const ips = serviceNetworks.map(choose);
  const usableNodeIp =
    sharedNodeIp && familiesOf(service.spec).includes(parseAddress(sharedNodeIp.ip)!.family)
      ? sharedNodeIp
      : undefined;
  const conflict = usableNodeIp && portConflict(service, usableNodeIp);
  // The allocated address is listed after the shared node IP, so that `isForeign` stays false if
  // the node IP changes.
  const ingressIps = usableNodeIp && !conflict ? [usableNodeIp.ip, ...ips] : ips;
  const isUpToDate =
    ingress.length === ingressIps.length && ingress.every(({ ip }, i) => ip === ingressIps[i]);
  const isUnknown =
    requested !== undefined && !networkOf(requested) && requested !== usableNodeIp?.ip;
  const reason = isUnknown
    ? `spec.loadBalancerIP ${requested} is not in ${networks.map(formatNetwork).join(" or ")}`
    : conflict;
  return {
    toAllocate: ips.filter((ip) => !allocated.includes(ip)),
    toRelease: allocated.filter((ip) => !ips.includes(ip)),
    ...(isUpToDate ? {} : { ingress: ingressIps.map((ip) => ({ ip, ipMode: "VIP" })) }),
    ...(reason ? { warning: `${reason}, so the Service has ${ingressIps.join(" and ")}` } : {}),
  };
}
