// Three joined machines get new addresses and interfaces, and lose their tables, routes, Nodes and
// power, in an order that a seed decides. Within a minute, everything has to work again. Each seed
// continues on the healed cluster.
//
// @needs time
// @long
// @reads src/network/ src/cluster/node/ src/kind/node/
import { test } from "bun:test";
import { exhaustive, isExhaustive, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { ChangingCluster, type Shape } from "../support/changing/cluster.ts";
import type { Machine } from "../support/changing/machine.ts";

const seedCount = Number(process.env.KUBUN_CASES ?? (isExhaustive ? 30 : 1));
const DISTURBANCES_PER_SEED = 4;

const ROUTE_REFLECTOR = `kubectl annotate node two projectcalico.org/RouteReflectorClusterID=224.0.0.1
kubectl label node two route-reflector=true
kubectl apply -f - <<EOF
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: { name: reflector }
spec: { nodeSelector: all(), peerSelector: route-reflector == 'true' }
---
apiVersion: projectcalico.org/v3
kind: BGPConfiguration
metadata: { name: default }
spec: { nodeToNodeMeshEnabled: false }
EOF`;

const networks: Record<string, Shape> = {
  "the default network": {},
  "Flannel's vxlan": { flags: "--network flannel" },
  "Flannel's udp": { flags: "--network flannel --flannel-backend udp" },
  "Calico with a route reflector": { flags: "--network calico", setup: ROUTE_REFLECTOR },
};

interface Draw {
  cluster: ChangingCluster;
  machine: Machine;
  pick<T>(from: readonly T[]): T;
}

const on = (script: string) => (draw: Draw) => draw.machine.isOn && draw.machine.host.sh(script);

/** Each returns false if it needs a machine that is off. */
const disturbances: Record<string, (draw: Draw) => false | Promise<unknown>> = {
  // From a small pool, so that a machine often gets an address that the cluster still knows as
  // another's.
  "new address": ({ cluster, machine, pick }) =>
    machine.takeAddress(
      pick(
        [11, 12, 13, 14, 15].filter((free) =>
          cluster.machines.every(({ number }) => number !== free),
        ),
      ),
    ),
  "swapped address": async ({ cluster, machine, pick }) => {
    const other = pick(cluster.machines.slice(1).filter((other) => other !== machine));
    const [mine, theirs] = [machine.number, other.number];
    await other.releaseAddress();
    await machine.takeAddress(theirs);
    await other.takeAddress(mine);
  },
  "replaced interface": ({ machine, pick }) =>
    machine.isOn && machine.replaceInterface(pick(["eth0", "eth1", "usb0"])),
  "flushed ruleset": on("nft flush ruleset"),
  "emptied tables": on("nft list tables | sed 's/^/flush /' | nft -f - || nft flush ruleset"),
  "flushed routes": ({ machine }) => machine.isOn && machine.flushRoutes(),
  "deleted links and reset sysctls":
    on(`for link in $(ls /sys/class/net | grep -E '^k[bfx]-'); do ip link del $link || true; done
    echo 0 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/bridge/bridge-nf-call-iptables`),
  "deleted Node": ({ cluster, machine }) =>
    cluster.machines[0].isOn &&
    cluster.eventually(() =>
      cluster.request(`/api/v1/nodes?fieldSelector=metadata.name=${machine.name}`, "-XDELETE"),
    ),
  "power cut": ({ machine }) => machine.isOn && machine.cutPower(),
  reset: ({ machine }) => machine.cutPower().then(() => machine.boot()),
};

/**
 * The one thing that cannot heal: a worker has no way to find the new address of the only API
 * server.
 */
async function followRemedy(cluster: ChangingCluster, worker: Machine): Promise<void> {
  await cluster.eventually(() => cluster.request("/livez"));
  const command = await cluster.eventually(async () => {
    const { problems = [] } = await worker.status();
    const [, command] =
      /'[^']*(kubun join https:[^']+)'/.exec(problems.map(({ remedy }) => remedy).join()) ?? [];
    if (!command)
      throw new Error(`status on ${worker.name} has no remedy: ${JSON.stringify(problems)}`);
    return command;
  });
  await worker.host.sh(command.replace("ADDRESS", cluster.machines[0].address));
}

/** Returns the seconds from the last disturbance until everything worked. */
async function play(
  cluster: ChangingCluster,
  random: () => number,
  history: string[],
): Promise<number> {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  while (history.length < DISTURBANCES_PER_SEED) {
    const [[name, disturb], machine] = [pick(Object.entries(disturbances)), pick(cluster.machines)];
    const done = disturb({ cluster, machine, pick });
    if (!done) continue;
    history.push(`${machine.name}: ${name}`);
    await done;
    // The next one comes before, during or after the repair.
    if (history.length < DISTURBANCES_PER_SEED) await Bun.sleep(pick([0, 0, 700, 2000]));
  }
  const off = (): Machine[] => cluster.machines.filter(({ isOn }) => !isOn);
  while (off().length > 0) {
    const machine = pick(off());
    history.push(`${machine.name}: boot`);
    await machine.boot();
  }
  const began = performance.now();
  const [server, ...workers] = cluster.machines;
  const lost = workers.filter(({ record }) => new URL(record.server!).hostname !== server.address);
  if (lost.length > 0) history.push("remedy");
  await Promise.all(lost.map((worker) => followRemedy(cluster, worker)));
  await cluster.healed();
  return Math.round((performance.now() - began) / 1000);
}

for (const [i, [title, shape]] of Object.entries(networks).entries())
  test.concurrent.skipIf(i > 0 && lacks(exhaustive))(
    `${i > 0 ? "in test:all, " : ""}three machines heal on ${title}`,
    async () => {
      await using cluster = await ChangingCluster.create(shape);
      for (let n = seed; n < seed + seedCount; n++) {
        const history: string[] = [];
        const story = (): string => `${title}, seed ${n} (${history.join(", ")})`;
        const seconds = await play(cluster, seeded(n), history).catch(({ message }: Error) => {
          throw new Error(`${story()}: ${message}`);
        });
        console.log(`${story()}: healed in ${seconds} s`);
      }
    },
    300_000 * (seedCount + 1),
  );
