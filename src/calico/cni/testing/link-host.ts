// A test host, started with `unshare --net`. It connects one pod, takes its link down and up, and
// prints whether the host reaches it. Its addresses have leftover routes, and other pods ask for them.
import { parseAddress } from "../../../api/rules/ip.ts";
import { logger } from "../../../platform/log.ts";
import { mustRun, run } from "../../../platform/process.ts";
import { until } from "../../../testing/until.ts";
import { keepPodRoutes } from "../../model/pod-routes.ts";
import { connect } from "../link.ts";

const addresses = ["10.7.0.1", "fd07::1"];
/** A pod ends when its standard input is closed or collected. */
const pods: unknown[] = [];
const ip = async (line: string): Promise<string> => (await run(["ip", ...line.split(" ")])).stdout;
const reaches = (): Promise<boolean[]> =>
  Promise.all(
    addresses.map(
      async (to) => (await run(["busybox", "ping", "-c", "1", "-W", "30", to])).code === 0,
    ),
  );

await mustRun([
  "sh",
  "-ec",
  "ip link set lo up; ip address add 192.0.2.1 dev lo; ip address add fd00::1 dev lo",
]);
for (const address of addresses) await ip(`route add ${address} dev lo`);

async function startPod(host: string, given: readonly string[]): Promise<unknown> {
  const pod = Bun.spawn(["unshare", "--net", "sh", "-c", "echo; exec cat"], {
    stdin: "pipe",
    stdout: "pipe",
  });
  pods.push(pod);
  await pod.stdout.getReader().read();
  return connect({
    host,
    linkPrefix: "pod",
    ifName: "eth0",
    netns: `/proc/${pod.pid}/ns/net`,
    addresses: given.map((address) => parseAddress(address)!),
    mtu: 1500,
    recordsRoutes: true,
    withoutLinkLocal: true,
  });
}

await startPod("pod0", addresses);
const refusals: unknown[] = [];
for (const address of addresses) refusals.push(await startPod("pod1", [address]).catch(String));
const before = await reaches();
await ip("link set pod0 down");
await ip("link set pod0 up");
keepPodRoutes(logger("calico"));
await until("the routes", async () => (await ip("-6 route show dev pod0")).includes("fd07::1"));
const after = await reaches();
process.stdout.write(
  JSON.stringify({
    addresses: await ip("-oneline address show dev pod0"),
    before,
    after,
    refusals,
  }),
);
process.exit(0);
