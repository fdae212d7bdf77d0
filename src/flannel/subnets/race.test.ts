// Many hosts acquire leases at once, over a network that loses requests and responses.
import { expect, test } from "bun:test";
import { overlaps } from "../../api/rules/ip.ts";
import { setLogWriter } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { MemoryStore } from "../../store/memory.ts";
import { Random } from "../../store/raft/sim/random.ts";
import type { Lease } from "../model/types.ts";
import { EtcdSubnetManager } from "./etcd.ts";
import { host, neverAborted, PREFIX, put, subnets, unreliable } from "./testing.ts";

const networks = {
  "a network with spare subnets": {
    config: '{"Network": "10.5.0.0/16", "Backend": {"Type": "host-gw"}}',
    hosts: 24,
  },
  "a network with as many subnets as hosts": {
    config:
      '{"Network": "10.5.0.0/20", "SubnetMin": "10.5.1.0", "SubnetMax": "10.5.12.0", "Backend": {"Type": "host-gw"}}',
    hosts: 12,
  },
  "a dual-stack network": {
    config:
      '{"Network": "10.5.0.0/19", "EnableIPv6": true, "IPv6Network": "fd00:5::/59", "Backend": {"Type": "host-gw"}}',
    hosts: 16,
  },
};

for (const [name, { config, hosts }] of Object.entries(networks)) {
  test(`hosts of ${name} that request a lease at once never share a subnet`, async () => {
    const quiet = setLogWriter(() => {});
    try {
      for (let seed = 1; seed <= 8; seed++) {
        const leases = await acquireAll(seed, config, hosts);
        for (const [i, a] of leases.entries())
          for (const b of leases.slice(i + 1))
            if (overlaps(a.ipv4!, b.ipv4!) || (a.ipv6 && b.ipv6 && overlaps(a.ipv6, b.ipv6)))
              throw new Error(`seed ${seed}: two hosts share a subnet`);
      }
    } finally {
      quiet();
    }
  });
}

/** Returns all hosts' leases, after checking that etcd has exactly one per host. */
async function acquireAll(seed: number, config: string, hosts: number): Promise<Lease[]> {
  const random = new Random(seed);
  const clock = new SimulatedClock();
  const store = new MemoryStore(clock);
  await put(store, `${PREFIX}/config`, config);
  let waiting = hosts;
  const acquisitions = Array.from({ length: hosts }, async (_, n) => {
    const manager = new EtcdSubnetManager({
      store: unreliable(store, random.next),
      clock,
      random: random.next,
    });
    const lease = await manager.acquireLease(
      await manager.networkConfig(neverAborted),
      host(n),
      neverAborted,
    );
    waiting--;
    return lease;
  });
  const failed = Promise.all(acquisitions).then(
    () => {},
    () => {
      waiting = 0;
    },
  );
  while (waiting > 0) {
    await new Promise((resolve) => setImmediate(resolve));
    // No work is pending, so advance to the next timer.
    clock.advance(Math.min(clock.nextTimerDelay ?? 0, 10_000));
  }
  await failed;
  const leases = await Promise.all(acquisitions);
  const owners = Object.values(await subnets(store)).map(
    (value) => (JSON.parse(value) as { PublicIP: string }).PublicIP,
  );
  expect([seed, owners.sort()]).toEqual([
    seed,
    leases.map((lease) => lease.attributes.publicIP!).sort(),
  ]);
  return leases;
}
