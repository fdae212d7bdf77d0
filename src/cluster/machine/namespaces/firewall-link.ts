// The network helper connects as a process of the machine, and a firewall accepts everything from
// loopback. While the machine filters its input, the cluster's packets to the machine's own
// addresses therefore take a link instead. The kernel removes it with the cluster's namespaces.
import { mayDrop } from "../../../network/firewall/chains.ts";
import { Firewall } from "../../../network/firewall/firewall.ts";
import { IpRoute } from "../../../network/iproute.ts";
import type { NetworkState } from "../../../network/kernel/links.ts";
import { Resync } from "../../../network/resync.ts";
import { readNetwork } from "../../../network/watcher.ts";
import { FailureLog } from "../../../platform/failure-log.ts";
import { RouteEvents } from "../../../platform/linux/route-events.ts";
import { logger } from "../../../platform/log.ts";
import { realClock } from "../../../platform/time/clock.ts";
import { MACHINE_LINK } from "./uplink.ts";

/** The machine's end has no address, so each end has a permanent entry for the other. */
const MACS = { machine: "02:6b:6d:00:00:01", router: "02:6b:6d:00:00:02" };
const GATEWAY = "169.254.0.1";
/** Milliseconds between syncs with legacy iptables, whose changes cannot be detected. */
const PERIOD = 10_000;

/** The address from which the machine sees the cluster. It avoids those of cloud providers. */
function sourceOf(clusterId: string): string {
  const number = Number.parseInt(clusterId, 16);
  return `169.254.${32 + ((number >>> 8) % 128)}.${1 + ((number & 0xff) % 254)}`;
}

/** Those on kubun's own links may also be addresses inside this cluster. */
const addressesOf = ({ links }: NetworkState): string[] =>
  [...links.values()]
    .filter(({ ifname }) => !/^k[a-z]\d*-[0-9a-f]{8}$/.test(ifname))
    .flatMap(({ addr_info }) => addr_info)
    .filter(({ family, scope }) => family === "inet" && scope === "global")
    .map(({ local }) => local);

async function sync(clusterId: string, routerPid: number, isFiltering: boolean): Promise<void> {
  const link = `km-${clusterId}`;
  const machine = new IpRoute();
  const network = await readNetwork();
  const exists = network.links.has(link);
  if (!isFiltering) return machine.applyOrThrow("ip", exists ? [`link del ${link}`] : []);
  const source = sourceOf(clusterId);
  const peer = `name ${MACHINE_LINK} address ${MACS.router} netns ${routerPid}`;
  if (!network.routes.some(({ dev, dst }) => dev === link && dst === source))
    await machine.applyOrThrow("ip", [
      ...(exists ? [] : [`link add ${link} address ${MACS.machine} type veth peer ${peer}`]),
      `link set ${link} up`,
      `neighbour replace ${source} lladdr ${MACS.router} dev ${link}`,
      `route replace ${source} dev ${link}`,
    ]);
  const router = new IpRoute(["nsenter", `--target=${routerPid}`, "--net", "--"]);
  const wanted = addressesOf(network);
  const stale = (await router.routes()).filter(
    ({ gateway, dst }) => gateway === GATEWAY && !wanted.includes(dst),
  );
  await router.applyOrThrow("ip", [
    `address replace ${source} dev ${MACHINE_LINK}`,
    `link set ${MACHINE_LINK} up`,
    `neighbour replace ${GATEWAY} lladdr ${MACS.machine} dev ${MACHINE_LINK}`,
    ...stale.map(({ dst }) => `route del ${dst} dev ${MACHINE_LINK}`),
    ...wanted.map((ip) => `route replace ${ip} via ${GATEWAY} dev ${MACHINE_LINK} onlink`),
  ]);
}

/** Follows the machine's firewall and addresses. Resolves after the first attempt. */
export async function keepFirewallLink(clusterId: string, routerPid: number): Promise<Disposable> {
  const failureLog = new FailureLog({
    log: logger("firewall"),
    recovery: "The machine's firewall applies to the cluster's pods again",
  });
  const firewall = new Firewall("");
  const events = new RouteEvents();
  const abort = new AbortController();
  const first = Promise.withResolvers<void>();
  let generation: number | undefined;
  let hasFailed = false;
  const options = {
    clock: realClock,
    changed: () => events.changed() || firewall.generation() !== generation,
    failed: () => hasFailed,
    period: firewall.generation() === undefined ? PERIOD : Number.POSITIVE_INFINITY,
  };
  const attempt = async (): Promise<void> => {
    generation = firewall.generation();
    try {
      const inputs = (await firewall.chains()).filter(({ hook }) => hook === "input");
      await sync(clusterId, routerPid, inputs.some(mayDrop));
      hasFailed = false;
      failureLog.succeeded();
    } catch (error) {
      hasFailed = true;
      failureLog.failed("Failed to apply the machine's firewall to pods; will retry", error);
    }
    first.resolve();
  };
  void new Resync(options, attempt, abort.signal).stopped.finally(() => events[Symbol.dispose]());
  await first.promise;
  return { [Symbol.dispose]: () => abort.abort() };
}
