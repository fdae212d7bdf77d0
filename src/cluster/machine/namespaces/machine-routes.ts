// Routes single addresses from the machine to isolated nodes. The link exists only while there are
// such routes, and the kernel removes both with the cluster's namespaces.
import { contains, familyOf, formatNetwork, parseAddress } from "../../../api/rules/ip.ts";
import { IpRoute } from "../../../network/iproute.ts";
import { allUsedCidrs, loadBalancerLink, type UsedCidr } from "../claims.ts";
import { hostBridge, links } from "../hosts/namespaces.ts";
import type { MachineRoute, RouteErrors, RouteRequest } from "./port-protocol.ts";

/** The link's other end, at the nodes' bridge. */
const PEER = "machine";

/** The nodes' addresses may lie in a wider route, such as a VPN's for all of 100.64.0.0/10. */
function conflictOf(
  { ip, via, source }: MachineRoute,
  used: readonly UsedCidr[],
): string | undefined {
  const has = ({ cidr }: UsedCidr, text: string): boolean => contains(cidr, parseAddress(text)!);
  const found = used.find(
    (each) => has(each, ip) || (each.cidr.prefix > 16 && (has(each, via) || has(each, source))),
  );
  if (!found) return undefined;
  const remedy = has(found, ip)
    ? "choose another spec.loadBalancerIP"
    : "it has the nodes' addresses";
  return `${formatNetwork(found.cidr)} is ${found.description}: ${remedy}`;
}

async function setRoutes({ clusterId, routerPid, routes }: RouteRequest): Promise<void> {
  const link = loadBalancerLink(clusterId);
  const machine = new IpRoute();
  if (routes.length === 0)
    return machine.applyOrThrow("ip", links().includes(link) ? [`link del ${link}`] : []);
  if (!links().includes(link))
    await machine.applyOrThrow("ip", [
      `link add ${link} type veth peer name ${PEER} netns ${routerPid}`,
    ]);
  const router = new IpRoute(["nsenter", `--target=${routerPid}`, "--net", "--"]);
  await router.applyOrThrow("ip", [`link set ${PEER} master ${hostBridge(clusterId)} up`]);
  const wanted = new Set(routes.map(({ ip }) => ip));
  const stale = (await machine.routes()).filter(
    ({ dev, dst, gateway }) => dev === link && gateway && !wanted.has(dst),
  );
  const commands = routes.flatMap(({ ip, via, source }) => [
    `address replace ${source} dev ${link}${familyOf(source) === "IPv6" ? " nodad" : ""}`,
    `route replace ${via} dev ${link}`,
    ...(ip === via ? [] : [`route replace ${ip} via ${via} dev ${link}`]),
  ]);
  await machine.applyOrThrow("ip", [
    `link set ${link} up`,
    ...stale.map(({ dst }) => `route del ${dst} dev ${link}`),
    ...new Set(commands),
  ]);
}

/** Runs in the machine's network namespace. It takes no address that the machine uses otherwise. */
export async function syncMachineRoutes(request: RouteRequest): Promise<RouteErrors> {
  const { clusterId, routes } = request;
  // The kube-proxy of a cluster on the machine itself leaves routed addresses alone.
  const used = (routes.length > 0 ? allUsedCidrs() : []).filter(
    ({ cluster, link }) => cluster === undefined && link !== loadBalancerLink(clusterId),
  );
  const errors = Object.fromEntries(routes.map((route) => [route.ip, conflictOf(route, used)]));
  try {
    await setRoutes({ ...request, routes: routes.filter(({ ip }) => !errors[ip]) });
  } catch (error) {
    for (const { ip } of routes) errors[ip] ??= (error as Error).message;
  }
  return errors;
}
