// Calico drops tunnel packets from unknown hosts, and a NAT gateway is one.
//
// @long
// @reads src/calico/overlay src/cluster/join/
import { expect, test } from "bun:test";
import { eventually } from "../../../src/testing/until.ts";
import { TestNetwork } from "../support/hosts.ts";
import { Admin, buildBoxOn, webPod } from "../support/joined.ts";

test("a worker behind NAT joins Calico with VXLAN, and the API server reaches its pods", async () => {
  await using network = await TestNetwork.create();
  const first = await network.host("first");
  const remote = await network.host("remote", { subnet: 1, behindNat: true });
  const admin = new Admin(first);
  await first.sh(`kubun up --name test --detach --network calico
    kubectl patch ippool default-ipv4-ippool --type merge -p '{"spec":{"vxlanMode":"Always"}}'`);
  await remote.sh(await admin.joinLine());
  await buildBoxOn(remote);
  await admin.apply(webPod("web", "remote"));
  await admin.untilPodsReady();
  await eventually(async () => {
    expect(await admin.kubectl("logs", "web")).toBe("serving");
    expect(
      await admin.kubectl("get", "--raw", "/api/v1/namespaces/default/pods/web:8080/proxy/"),
    ).toBe("web");
  });
  expect(await admin.kubectl("exec", "web", "--", "cat", "/www/large")).toHaveLength(1_000_000);
}, 300_000);
