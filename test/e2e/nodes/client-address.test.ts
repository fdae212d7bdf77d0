// The first node reaches its workers over a bridge whose address belongs to no Node.
import { expect, test } from "bun:test";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { joinHostPort } from "../../../src/api/rules/ip.ts";
import { ok, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

test("with externalTrafficPolicy Local, a worker's pod sees the first node's InternalIPs", async () => {
  await using cluster = await TestCluster.up([
    "--nodes=2",
    "--node-name=a",
    "--pod-cidr=10.244.0.0/16,fd44::/48",
    "--service-cidr=10.96.0.0/12,fd96::/112",
  ]);
  await buildBox(cluster);
  const labels = { app: "logger" };
  const script = "mkdir /www; echo hi >/www/index.html; exec httpd -f -vv -p 80 -h /www";
  const items = [
    {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "logger", labels },
      spec: {
        nodeName: "a-2",
        terminationGracePeriodSeconds: 0,
        containers: [{ name: "web", image: BOX, command: ["sh", "-c", script] }],
      },
    },
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "logger" },
      spec: {
        type: "NodePort",
        externalTrafficPolicy: "Local",
        ipFamilyPolicy: "RequireDualStack",
        selector: labels,
        ports: [{ port: 80, nodePort: 30080 }],
      },
    },
  ];
  await cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  });
  const addressesOf = async (name: string): Promise<string[]> =>
    (await cluster.json<core.Node>(["get", "node", name]))
      .status!.addresses!.filter(({ type }) => type === "InternalIP")
      .map(({ address }) => address);
  for (const address of await addressesOf("a-2"))
    await until(`the page at ${address}`, () =>
      ok(["curl", "-sS", "--max-time", "2", `http://${joinHostPort(address, 30080)}/`]),
    );
  const log = await cluster.kubectl(["logs", "logger"]);
  const clients = log.matchAll(/^\[(?:::ffff:)?(.+?)\]:\d+/gm).map(([, address]) => address);
  expect(await addressesOf("a")).toEqual([...new Set(clients)] as string[]);
});
