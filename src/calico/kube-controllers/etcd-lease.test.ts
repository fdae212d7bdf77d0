// @integration
import { expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { findSignOfEtcd } from "../model/on-etcd.ts";
import { etcdLeaseHolder } from "./etcd-lease.ts";

test("the ClusterRole of kube-controllers lets it create and delete its Lease", async () => {
  await using cluster = await startApiServer();
  const admin = cluster.api.transport({ name: "admin", groups: ["system:masters"] });
  const user = cluster.api.transport({ name: "system:calico-kube-controllers", groups: [] });
  await eventually(async () => {
    const holder = etcdLeaseHolder(user);
    await holder.start();
    const whileRunning = await findSignOfEtcd(admin, []);
    await holder.stop();
    expect(whileRunning).toContain("calico-on-etcd");
  });
  expect(await findSignOfEtcd(admin, [])).toBeUndefined();
});
