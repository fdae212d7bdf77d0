// A backup of a running cluster, restored on another host and beside the original.
//
// @slow-variants containerd
// @on-deno is restored on a host with another name
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { containers, exhaustive, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { applyDatabase, askDatabase } from "../support/stateful.ts";

/**
 * Creates ConfigMaps until the file `stop` exists, and prints the name of each that was
 * acknowledged.
 */
const WRITER = `
const [server, dir] = process.argv.slice(1);
const tls = { ca: Bun.file(dir + "/ca.crt"), cert: Bun.file(dir + "/admin.crt"), key: Bun.file(dir + "/admin.key") };
for (let i = 0; !(await Bun.file("stop").exists()); i++) {
  const body = JSON.stringify({ metadata: { name: "load-" + i } });
  const headers = { "content-type": "application/json" };
  const response = await fetch(server + "/api/v1/namespaces/default/configmaps", { method: "POST", headers, body, tls, proxy: false });
  if (!response.ok) throw new Error(await response.text());
  console.log("configmap/load-" + i);
  await Bun.sleep(5);
}`;

const lines = (text: string): string[] => text.trim().split("\n");

describe.skipIf(lacks(...containers))("a backup under write load", () => {
  let network: TestNetwork;
  let one: TestHost;
  let acknowledged: string[];
  let before: { id: string; ip: string };
  const serviceIp = (host: TestHost) =>
    host.sh("kubectl get service db -o jsonpath={.spec.clusterIP}");

  beforeAll(async () => {
    network = await TestNetwork.create();
    one = await network.host("one");
    await one.sh("kubun up --name shop --detach");
    await applyDatabase(one);
    before = { id: await askDatabase(one), ip: await serviceIp(one) };
    const writer = one.ok([
      "sh",
      "-c",
      '"$0" -e "$1" https://127.0.0.1:6443 /var/lib/kubun/clusters/shop/pki >written',
      process.execPath,
      WRITER,
    ]);
    await until("some writes", async () => lines(await one.sh("cat written")).length > 20);
    acknowledged = lines(await one.sh("cat written"));
    expect(await one.sh("kubun backup shop.backup --volumes; touch stop")).toMatch(
      /^Saved \d+ objects and 1 volume to /,
    );
    await writer;
  });
  afterAll(() => network?.[Symbol.asyncDispose]());

  async function expectRestored(host: TestHost): Promise<void> {
    expect(lines(await host.sh("kubectl get configmaps -o name"))).toEqual(
      expect.arrayContaining(acknowledged),
    );
    expect(await askDatabase(host)).toBe(before.id);
    expect(await host.sh("kubectl get nodes -o name")).toBe("node/one\n");
    expect(
      await host.sh(
        "kubectl exec db-0 -- bun -p \"const s = fs.statSync('/data/id'); s.uid + ' ' + (s.mode & 0o777)\"",
      ),
    ).toBe(`999 ${0o600}\n`);
  }

  test("is restored on a host with another name and address, where its kubeconfig keeps working", async () => {
    await using two = await network.host("two", { subnet: 1 });
    expect(statSync(join(one.home, "shop.backup")).mode & 0o777).toBe(0o600);
    for (const file of ["shop.backup", ".kube/config"])
      copyFileSync(join(one.home, file), join(two.home, file.replace(".kube/", "old.")));
    await two.sh("kubun restore shop.backup --name shop && kubun up --name shop --detach");
    await expectRestored(two);
    expect(await serviceIp(two)).toBe(before.ip);
    await two.sh("kubectl --kubeconfig old.config get namespace default");
    await two.sh("kubun down --name shop --purge --grace-period 0");
  });

  test("is restored beside the original in other networks, and neither touches the other", async () => {
    const again = await one.run(["kubun", "restore", "shop.backup", "--name", "shop"]);
    expect([again.code, again.stderr]).toEqual([
      2,
      expect.stringContaining("already holds a cluster"),
    ]);
    expect(await one.sh("kubun restore - --name copy <shop.backup")).toContain(
      "Addresses in 10.96.0.0/12 were moved to 10.112.0.0/16",
    );
    await one.sh("kubun up --name copy --detach");
    await expectRestored(one);
    expect(await serviceIp(one)).toStartWith("10.112.");
    await one.sh(
      `kubectl exec db-0 -- bun -e "await fetch('http://db.default.svc'); fs.writeFileSync('/data/id', 'changed')"`,
    );
    await one.sh(
      "kubun down --name copy --purge --grace-period 0; kubectl config use-context kubun-shop",
    );
    expect(await askDatabase(one)).toBe(before.id);
  });

  test("a clone of the same cluster has its images and volumes, and keeps them when that is deleted", async () => {
    await one.sh(
      "mkdir -p image/bin && echo shared >image/file && kubun image build image -t local:1",
    );
    expect(await one.sh("kubun clone shop twin")).toMatch(
      /^Cloned \d+ objects, \d+ images?, 1 volume to /,
    );
    await expectRestored(one);
    await one.sh(
      `kubectl exec db-0 -- bun -e "fs.writeFileSync('/data/id', 'changed')"; kubectl config use-context kubun-shop`,
    );
    expect(await askDatabase(one)).toBe(before.id);
    await one.sh(
      "kubun down --name shop --purge --grace-period 0; kubectl config use-context kubun-twin",
    );
    expect(await askDatabase(one)).toBe("changed");
    expect(await one.sh("kubun image list --name twin")).toContain("local:1");
    expect(
      await one.sh("cat /var/lib/kubun/clusters/twin/node/runtime/images/layers/*/diff/file"),
    ).toBe("shared\n");
    await one.sh("kubun down --name twin --purge --grace-period 0");
  });
});

test.skipIf(lacks(...containers, exhaustive))(
  "a cluster with three control planes, two nodes and Calico is restored beside itself, and repaired",
  async () => {
    await using network = await TestNetwork.create();
    const host = await network.host("big");
    await host.sh("kubun up --name big --detach --control-planes 3 --nodes 2 --network calico");
    await applyDatabase(host, "big-2");
    const id = await askDatabase(host);
    await host.sh(
      "kubun backup big.backup --volumes; kubun restore big.backup --name copy; kubun down --name big --grace-period 0",
    );
    await host.sh("kubun up --name copy --detach");
    expect(await askDatabase(host)).toBe(id);
    expect(new Set((await host.sh("kubun status")).match(/^etcd +\S+ +ok /gm)).size).toBe(3);
    await host.sh("kubun down --name copy --purge --grace-period 0");
    await host.sh(
      "printf damaged | dd of=$(echo /var/lib/kubun/clusters/big/control-plane2/etcd/wal/*.wal) bs=1 seek=9000 conv=notrunc",
    );
    expect((await host.run(["kubun", "status", "--name", "big"])).stderr).toContain("StoreDamaged");
    expect(await host.sh("kubun etcd repair --name big; kubun up --name big --detach")).toContain(
      "No write was lost",
    );
    expect(await askDatabase(host)).toBe(id);
    await host.sh("kubun down --name big --purge --grace-period 0");
  },
  900_000,
);
