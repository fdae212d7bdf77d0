// What a kubelet does to its Node, and the DNS settings that it gives pods.
//
// @peers upstream
// @long
// @reads src/kubelet/node/ src/kubelet/pod/ src/pod/
import { expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../../src/api/rules/conditions.ts";
import { nodes } from "../../../../src/client/resources.ts";
import { eventually, until } from "../../../../src/testing/until.ts";
import { events, podTarget, testBoth } from "./both.ts";

testBoth("an existing Node is brought up to date", async ({ api, name, start, node }) => {
  const capacity = { "hugepages-3Mi": "3Mi" };
  await api.create(nodes, { metadata: { name }, status: { capacity, allocatable: capacity } });
  await start();
  const { metadata, status } = await node();
  expect({
    managed: metadata.annotations?.["volumes.kubernetes.io/controller-managed-attach-detach"],
    stale: [status?.capacity?.["hugepages-3Mi"], status?.allocatable?.["hugepages-3Mi"]],
  }).toEqual({ managed: "true", stale: [undefined, undefined] });
});

testBoth("the Node follows other writers and the runtime", async ({ api, name, start, node }) => {
  const { runtime } = await start();
  const patch = (body: object) =>
    api.patch({ ...nodes, name, subresource: "status" }, "merge", body);
  const seen = async (): Promise<unknown[]> => {
    const { metadata, status } = await node();
    return [
      status?.allocatable?.["example.com/dongle"],
      status?.allocatable?.["kubernetes.io/batch-cpu"],
      metadata.labels?.["kubernetes.io/os"],
      status?.nodeInfo?.containerRuntimeVersion,
    ];
  };
  await patch({ status: { capacity: { "example.com/dongle": "4" } } });
  await eventually(async () => expect((await seen())[0]).toBe("4"));
  runtime.version = "2.0.0";
  await patch({
    metadata: { labels: { "kubernetes.io/os": null } },
    status: { capacity: { "example.com/dongle": null, "kubernetes.io/batch-cpu": "500" } },
  });
  await eventually(async () =>
    expect(await seen()).toEqual([undefined, "500", "linux", "recording://2.0.0"]),
  );
});

testBoth("a Node that was Unknown gets its Events again", async ({ api, name, start, node }) => {
  await start({ eventRecordQPS: 50 });
  const counts = async (): Promise<number[]> => {
    const { items } = await api.list<core.Event>(events, {});
    return ["NodeReady", "NodeHasSufficientMemory"].map((wanted) =>
      items.reduce((sum, { reason, count = 1 }) => sum + (reason === wanted ? count : 0), 0),
    );
  };
  const before = await until("the first Events", async () => {
    const found = await counts();
    return found.every(Boolean) && found;
  });
  const conditions = (await node()).status!.conditions!.map((c) => ({ ...c, status: "Unknown" }));
  await api.patch({ ...nodes, name, subresource: "status" }, "merge", { status: { conditions } });
  await until("the node is ready", async () => isReady(await node()));
  await eventually(async () =>
    expect((await counts()).map((count, i) => count > before[i]!)).toEqual([true, true]),
  );
});

testBoth("without resolvConf and clusterDNS, pods ask localhost", async (subject) => {
  const { runtime } = await subject.start(
    { resolvConf: "" },
    { ours: { clusterDNS: [] }, upstream: { clusterDNS: [] } },
  );
  const { uid } = (await subject.run({ name: "p" })).metadata;
  const { servers, searches } = runtime.sandboxesOf(uid!)[0]!.config.dnsConfig!;
  expect([servers, searches]).toEqual([["127.0.0.1"], ["."]]);
  const text =
    'kubelet does not have ClusterDNS IP configured and cannot create Pod using "ClusterFirst" policy. Falling back to "Default" policy.';
  await eventually(async () =>
    expect(await subject.events("MissingClusterDNS")).toEqual([
      `Node: ${text}`,
      `Pod: pod: "p_default(${uid})". ${text}`,
    ]),
  );
});

testBoth("a resolv.conf with too many search domains is an Event", async (subject) => {
  const resolvConf = join(subject.dir, "resolv.conf");
  const domains = Array.from({ length: 30 }, (_, i) => `d${i}.example`);
  writeFileSync(resolvConf, `nameserver 192.0.2.53\nsearch ${domains.join(" ")}\n`);
  await subject.start({ resolvConf });
  await eventually(async () =>
    expect(await subject.events("CheckLimitsForResolvConf")).toEqual([
      `Node: Resolv.conf file '${resolvConf}' contains search line consisting of more than 29 domains!`,
    ]),
  );
});

testBoth("a pod that a client sets to Failed keeps its message", async (subject) => {
  await subject.start();
  await subject.run({ name: "p" });
  await subject.api.patch({ ...podTarget("p"), subresource: "status" }, "merge", {
    status: { phase: "Failed", message: "by hand" },
  });
  const { status } = await until("the final status", async () => {
    const found = await subject.pod("p");
    return found.status?.containerStatuses?.[0]?.state?.terminated && found;
  });
  expect([status?.phase, status?.reason]).toEqual(["Failed", undefined]);
  // Upstream loses the message if it writes a status between its first two syncs of the failed pod.
  if (subject.isOurs) expect(status?.message).toBe("by hand");
});

testBoth("a runtime that omits a required condition is not ready", async ({ start, node }) => {
  const { runtime } = await start();
  runtime.conditions = ["RuntimeReady", "Other"];
  await eventually(async () =>
    expect((await node()).status!.conditions!.find(({ type }) => type === "Ready")).toMatchObject({
      status: "False",
      message: "container runtime network not ready: <nil>",
    }),
  );
});

testBoth("/dev/null is an empty resolv.conf, and clusterDNS has only IPs", async (subject) => {
  const clusterDNS = ["dns.example", "10.96.0.10"];
  const { runtime } = await subject.start({ resolvConf: "/dev/null", clusterDNS });
  const serversOf = async (name: string, dnsPolicy: "Default" | "ClusterFirst") => {
    const { uid } = (await subject.run({ name }, { dnsPolicy })).metadata;
    return runtime.sandboxesOf(uid!)[0]!.config.dnsConfig!.servers;
  };
  expect(await serversOf("a", "Default")).toEqual([]);
  expect(await serversOf("b", "ClusterFirst")).toEqual(["10.96.0.10"]);
});
