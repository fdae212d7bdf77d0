// @long
// @reads src/calico/ipam src/calico/datastore src/calico/cni
import { expect, test } from "bun:test";
import { lacks } from "../testing/needs.ts";
import { seed, seeded } from "../testing/seed.ts";
import { eventually } from "../testing/until.ts";
import { addressIn, recipe, startHosts } from "./testing/hosts.ts";

const ALLOCATIONS = 200;
const PROCESSES_PER_HOST = 6;
const network = JSON.stringify({ cniVersion: "1.0.0", name: "lab", ipam: { type: "calico-ipam" } });

test.skipIf(lacks("root", "ip", "unshare"))(
  "200 allocations on three hosts give no address twice, while plugins and etcd are killed",
  async () => {
    await using stack = new AsyncDisposableStack();
    const hosts = await startHosts(stack);
    const [one] = hosts;
    const [startStore] = recipe("calico-etcd.md");
    const store = await one.start(startStore!);
    // With two blocks for three hosts, one host has to borrow from the others.
    const items = [
      { kind: "IPPool", metadata: { name: "pool" }, spec: { cidr: "10.65.0.0/23", blockSize: 24 } },
      ...hosts.map((_, i) => ({ kind: "Node", metadata: { name: `host-${i + 1}` } })),
    ].map((item) => ({ apiVersion: "projectcalico.org/v3", ...item }));
    await eventually(() => one.sh("kubun calicoctl apply -f -", JSON.stringify(items)));

    const random = seeded(seed);
    const addresses: string[] = [];
    let started = 0;
    let killed = 0;
    let seconds = 1;
    const workers = hosts.flatMap((host) => Array.from({ length: PROCESSES_PER_HOST }, () => host));
    await Promise.all(
      workers.map(async (host) => {
        while (started < ALLOCATIONS) {
          const id = started++;
          const call = (command: string): string =>
            `env CNI_COMMAND=${command} CNI_CONTAINERID=c${id} CNI_NETNS=none CNI_IFNAME=eth0 kubun calico cni ipam`;
          if (id === ALLOCATIONS / 2)
            await one.start(
              `kill -KILL ${store}; while kill -0 ${store}; do sleep 0.1; done; ${startStore}`,
            );
          // The writes come late in a call.
          const limit = id % 4 === 0 ? `timeout -s KILL ${seconds * (0.5 + random() / 2)}` : "";
          const began = performance.now();
          let { code, stdout } = await host.run(`${limit} ${call("ADD")}`, network);
          if (code === 0) seconds = (performance.now() - began) / 1000;
          else {
            killed += limit ? 1 : 0;
            stdout = await eventually(() =>
              host.sh(call("DEL"), network).then(() => host.sh(call("ADD"), network)),
            );
          }
          addresses.push(addressIn(stdout));
        }
      }),
    );
    process.stdout.write(`${killed} plugins were killed\n`);
    expect(killed).toBeGreaterThan(0);
    expect(new Set(addresses).size).toBe(ALLOCATIONS);
    expect(await one.sh("kubun calicoctl ipam check")).toStartWith(
      `IPAM blocks record ${ALLOCATIONS} allocations`,
    );
  },
  600_000,
);
