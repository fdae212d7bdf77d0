import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryStore } from "../store/memory.ts";
import { hosts, lacks } from "../testing/needs.ts";
import { eventually, until } from "../testing/until.ts";
import { Flannel } from "./flannel.ts";
import { EtcdSubnetManager } from "./subnets/mod.ts";
import { PREFIX, put, remove, subnets } from "./subnets/testing.ts";
import { TestNetwork } from "./testing.ts";

test.skipIf(lacks(...hosts))(
  "hosts move to a newly configured network when their leases are deleted",
  async () => {
    await using network = await TestNetwork.make([0]);
    const dir = mkdtempSync(join(tmpdir(), "kubun-renumber-"));
    const store = new MemoryStore();
    await put(
      store,
      `${PREFIX}/config`,
      '{"Network": "10.244.0.0/16", "Backend": {"Type": "vxlan"}}',
    );
    const subnetFile = join(dir, "subnet.env");
    const flannel = new Flannel({
      subnets: new EtcdSubnetManager({ store, random: () => 0 }),
      interface: {},
      subnetFile,
      netns: network.hosts[0]!.netns,
    });
    try {
      await flannel.start();
      expect(Object.keys(await subnets(store))).toEqual(["10.244.1.0-24"]);
      const [host] = network.hosts;
      const overlayRoutes = async () => [
        ...((await host!.run("ip", "route", "show", "dev", "flannel.1")).match(/^\S+/gm) ?? []),
      ];
      const otherHost =
        '{"PublicIP":"10.9.0.9","BackendType":"vxlan","BackendData":{"VNI":1,"VtepMAC":"02:00:00:00:00:09"}}';
      await put(store, `${PREFIX}/subnets/10.244.9.0-24`, otherHost);
      await eventually(async () => expect(await overlayRoutes()).toEqual(["10.244.9.0/24"]));
      await put(
        store,
        `${PREFIX}/config`,
        '{"Network": "10.5.0.0/16", "Backend": {"Type": "vxlan"}}',
      );
      await remove(store, `${PREFIX}/subnets/10.244.1.0-24`);
      await until("the new subnet", () =>
        readFileSync(subnetFile, "utf8").includes("FLANNEL_SUBNET=10.5.1.1/24"),
      );
      expect(Object.keys(await subnets(store)).sort()).toEqual(["10.244.9.0-24", "10.5.1.0-24"]);
      // As with flanneld, the other host keeps its route for as long as it keeps its lease.
      await eventually(async () => expect(await overlayRoutes()).toEqual(["10.244.9.0/24"]));
      await remove(store, `${PREFIX}/subnets/10.244.9.0-24`);
      await put(store, `${PREFIX}/subnets/10.5.9.0-24`, otherHost);
      await eventually(async () => expect(await overlayRoutes()).toEqual(["10.5.9.0/24"]));
    } finally {
      await flannel.stop();
      await store.close();
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
