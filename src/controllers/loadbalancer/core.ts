// Which addresses a Service of type LoadBalancer gets from the networks that are
// there for it. Each that is taken is an IPAddress object, as those of Services are.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { contains, type Family, formatAddress, formatNetwork, type Network, nthAddress, parseAddress, sizeOf } from "../../api/rules/ip.ts";

/** Services without a class are ours as well. */
export const LOAD_BALANCER_CLASS = "kubun.dev/load-balancer";

export interface Input {
  /** Undefined once it is gone. */
  service: coreV1.Service | undefined;
  /** Addresses that are held for it. */
  held: readonly string[];
  /** Whether anybody holds an address. */
  isTaken(ip: string): boolean;
  /** Whether another controller is to serve it. */
  isClaimed?: boolean | undefined;
  /** One of each family at most. */
  networks: readonly Network[];
  /** An address of a node, which Services share besides having their own. */
  shared?: { ip: string /** The other Services that have it. */; users: readonly coreV1.Service[] } | undefined;
}

export interface Plan {
  /** Addresses to hold for it from now on. */
  take: string[];
  /** What its status is to say; undefined where that is right already. */
  ingress?: coreV1.LoadBalancerIngress[];
  /** Addresses to let go afterwards. */
  free: string[];
  /** What the user asked for and doesn't get. */
  warning?: string;
}

const isOurs = ({ metadata, spec }: coreV1.Service): boolean =>
  spec?.type === "LoadBalancer" &&
  !metadata.deletionTimestamp &&
  (spec.loadBalancerClass === undefined || spec.loadBalancerClass === LOAD_BALANCER_CLASS);

const familiesOf = (spec: coreV1.ServiceSpec | undefined): readonly string[] =>
  spec?.ipFamilies ?? [parseAddress(spec?.clusterIP ?? "")?.family ?? "IPv4"];

/** From the end, where the apiserver takes none before it has to look for one. */
function lastFree(network: Network, isTaken: (ip: string) => boolean): string {
  // The first address is the network's own, and the last one of IPv4 everybody's.
  for (let n = sizeOf(network) - 2n; n > 0n; n--) {
    const ip = formatAddress(nthAddress(network, n));
    if (!isTaken(ip)) return ip;
  }
  throw new Error(`no addresses are left in ${formatNetwork(network)}`);
}

/** SSH, the API server and the kubelet: a Service on one of these would lock the administrator out. */
const reservedPorts = [22, 6443, 10250];

const portsOf = ({ spec }: coreV1.Service): string[] => (spec?.ports ?? []).map(({ port, protocol = "TCP" }) => `${port}/${protocol}`);
const age = ({ metadata }: coreV1.Service) => `${metadata.creationTimestamp} ${metadata.namespace}/${metadata.name}`;

export const hasAddress = (service: coreV1.Service, address: string): boolean =>
  service.status?.loadBalancer?.ingress?.some(({ ip }) => ip === address) === true;

/** Why a Service cannot have the shared address. Whoever has a port keeps it; of two that got it at once, the older. */
function obstacle(service: coreV1.Service, { ip, users }: NonNullable<Input["shared"]>): string | undefined {
  const rivals = hasAddress(service, ip) ? users.filter((other) => age(other) < age(service)) : users;
  for (const port of portsOf(service)) {
    if (reservedPorts.some((reserved) => port === `${reserved}/TCP`)) return `port ${port} of ${ip} is reserved for the node`;
    const { namespace, name } = rivals.find((other) => portsOf(other).includes(port))?.metadata ?? {};
    if (name) return `port ${port} of ${ip} is in use by Service ${namespace}/${name}`;
  }
  return undefined;
}

/** Throws an Error in words for the user where there is no address to be had. */
export function plan({ service, held, isTaken, isClaimed, networks, shared }: Input): Plan {
  const ingress = service?.status?.loadBalancer?.ingress ?? [];
  const networkOf = (ip: string) => {
    const address = parseAddress(ip);
    return address && networks.find((n) => contains(n, address));
  };
  // Somebody else may serve it, and says so in its status.
  const isOthers = ingress.length > 0 && !ingress.some(({ ip = "" }) => held.includes(ip) || networkOf(ip));
  if (!service || !isOurs(service) || isOthers || isClaimed) {
    const isStale = service !== undefined && ingress.some(({ ip = "" }) => held.includes(ip));
    return { take: [], free: [...held], ...(isStale ? { ingress: [] } : {}) };
  }
  const asked = service.spec?.loadBalancerIP || undefined;
  const isFree = (ip: string) => held.includes(ip) || !isTaken(ip);
  const has = [...ingress.map(({ ip = "" }) => ip), ...held].filter(isFree);
  const choose = (network: Network): string => {
    if (asked && networkOf(asked) === network) {
      const ip = formatAddress(parseAddress(asked)!);
      if (!isFree(ip)) throw new Error(`spec.loadBalancerIP ${asked} is in use: see 'kubectl get ipaddress ${ip}'`);
      return ip;
    }
    return has.find((ip) => networkOf(ip) === network) ?? lastFree(network, isTaken);
  };
  const wanted = familiesOf(service.spec).flatMap((family) => networks.find((n) => n.family === (family as Family)) ?? []);
  const ips = wanted.map(choose);
  const sharing = shared && familiesOf(service.spec).includes(parseAddress(shared.ip)!.family) ? shared : undefined;
  const blocked = sharing && obstacle(service, sharing);
  // Its own address stays in the status, and shows whose it is after the node's has changed.
  const all = sharing && !blocked ? [sharing.ip, ...ips] : ips;
  const isSaid = ingress.length === all.length && ingress.every(({ ip }, i) => ip === all[i]);
  const isUnknown = asked !== undefined && !networkOf(asked) && asked !== sharing?.ip;
  const why = isUnknown ? `spec.loadBalancerIP ${asked} is not in ${networks.map(formatNetwork).join(" or ")}` : blocked;
  return {
    take: ips.filter((ip) => !held.includes(ip)),
    free: held.filter((ip) => !ips.includes(ip)),
    ...(isSaid ? {} : { ingress: all.map((ip) => ({ ip, ipMode: "VIP" })) }),
    ...(why && !isSaid ? { warning: `${why}, so the Service has ${all.join(" and ")}` } : {}),
  };
}
