import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { endpointSlices, services } from "../client/resources.ts";
import { prefixWithout } from "../network/testing.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { lacks } from "../testing/needs.ts";
import { Proxy as KubeProxy } from "./mod.ts";
import { service, slice, TestNode } from "./testing.ts";

describe.skipIf(lacks("root", "ip", "nft", "curl"))(
  "Services on a kernel that lacks nftables expressions",
  () => {
    const api = new MemoryApi();
    const pods = [0, 1, 2];
    let node: TestNode;

    async function create(
      name: string,
      clusterIP: string,
      nodePort: number,
      ips: string[],
    ): Promise<void> {
      const port = { name: "http", port: 8080, protocol: "TCP" as const };
      const object = service(name, {
        type: "NodePort",
        externalTrafficPolicy: "Local",
        clusterIP,
        ports: [{ ...port, nodePort }],
      });
      const backends = ips.map((ip) => ({ ip }));
      await api.create({ ...services, namespace: "default" }, object);
      await api.create({ ...endpointSlices, namespace: "default" }, slice(name, backends, [port]));
    }

    beforeAll(async () => {
      node = await TestNode.make(pods.length);
      await Promise.all(pods.map((i) => node.serve(i, 8080, `pod${i}`)));
      await create("v4", "10.96.0.10", 30004, pods.map(node.podIP));
      await create("v6", "fd96::10", 30006, pods.map(node.podIPv6));
    });
    afterAll(() => node?.[Symbol.asyncDispose]());

    // The second proxy also takes over the first one's table.
    test.each([
      ["jhash", "fib"],
      ["numgen", "fib"],
    ])(
      "without %s and %s, connections are spread evenly, in both IP families",
      async (first, second) => {
        const commandPrefix = [...node.prefix("node"), ...prefixWithout([first, second])];
        const proxy = new KubeProxy({
          kubernetesVersion: DEFAULT_VERSION,
          transport: api,
          nodeName: "n1",
          tableName: "t",
          podCidrs: [node.podCidr, node.podCidrV6],
          commandPrefix,
        });
        await using _ = { [Symbol.asyncDispose]: () => proxy.stop() };
        await proxy.start();
        for (const address of [
          "10.96.0.10:8080",
          "[fd96::10]:8080",
          `${node.ip}:30004`,
          `[${node.ipv6}]:30006`,
        ]) {
          const answers = await node.in(
            "outside",
            "curl",
            "-sS",
            "--fail-early",
            "--http1.0",
            `http://${address}/[1-600]`,
          );
          // Each pod expects 200, with a standard deviation of 12.
          for (const i of pods) expect(answers.split(`pod${i}`).length).toBeGreaterThan(125);
        }
        expect(await node.get("node", `${node.ip}:30004`)).toEndWith(" 10.99.0.1");
      },
    );
  },
);
