// Clusters with another nft than the machine's, such as the 1.0.2 of Ubuntu 22.04:
//
//   KUBUN_TEST_NFT=/path/to/nft bin/bun test ./test/machine/old-nft.test.ts
import { expect, test } from "bun:test";
import { join } from "node:path";
import { lacks } from "../../src/testing/needs.ts";
import { TestCluster, until } from "../e2e/support/cluster.ts";
import { OwnMachine } from "../e2e/support/own-machine.ts";
import { root } from "../e2e/support/tools.ts";

const nft = process.env.KUBUN_TEST_NFT ?? "";

const POLICY = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: hello}
spec:
  podSelector: {matchLabels: {app: hello}}
  ingress:
    - from: [{podSelector: {matchLabels: {role: friend}}}, {ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.128/25]}}]
      ports: [{port: http}, {port: 9000, endPort: 9100}]`;

const CLIENT = `
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  runtimeClassName: bun
  terminationGracePeriodSeconds: 0
  nodeName: NODE
  containers:
    - name: client
      image: kubun.dev/bun
      imagePullPolicy: IfNotPresent
      args: [-e, 'Bun.serve({ port: 8080, fetch: () => new Response("client") })']
      ports: [{containerPort: 8080, hostPort: 8081}]`;

test.skipIf(lacks("root", ["KUBUN_TEST_NFT", nft !== ""])).each(["bridge", "flannel", "calico"])(
  "Services, host ports, network policies and fault injection work on the %s network, behind a firewall",
  async (network) => {
    await using machine = await OwnMachine.boot();
    await machine.ok(["mount", "--bind", nft, Bun.which("nft")!]);
    await machine.ok([
      "nft",
      "add table inet firewall; add chain inet firewall forward { type filter hook forward priority 0; policy drop; }",
    ]);
    await using cluster = await TestCluster.up(["--nodes=2", `--network=${network}`], { machine });
    const { nodeName } = cluster.state;
    await cluster.kubectl(["apply", "-f", join(root, "examples/hello"), "-f", "-"], {
      stdin: CLIENT.replace("NODE", nodeName),
    });
    await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=100s"]);
    const curl = (port: string) =>
      until(`port ${port}`, () =>
        machine.ok(["curl", "-sS", "--max-time", "2", `http://127.0.0.1:${port}/`]),
      );
    expect(
      await curl(
        await cluster.kubectl([
          "get",
          "service",
          "hello",
          "-o",
          "jsonpath={.spec.ports[0].nodePort}",
        ]),
      ),
    ).toStartWith("Hello");
    expect(await curl("8081")).toBe("client");

    const ask = `console.log(await fetch("http://hello/", { signal: AbortSignal.timeout(3000) }).then(() => "allowed", () => "denied"))`;
    const clientIs = (outcome: string) =>
      until(
        `the client to be ${outcome}`,
        async () =>
          (await cluster.kubectl(["exec", "client", "--", "bun", "-e", ask])).trim() === outcome,
      );
    await clientIs("allowed");
    await cluster.kubectl(["apply", "-f", "-"], { stdin: POLICY });
    await clientIs("denied");
    await cluster.kubectl(["label", "pod", "client", "role=friend"]);
    await clientIs("allowed");

    for (const fault of [
      ["netem", `${nodeName}-2`, "--loss=10%"],
      ["partition", nodeName, `${nodeName}-2`],
      ["heal"],
    ])
      expect(
        await cluster.kubun(["hosts", ...fault, `--data-dir=${cluster.dataDir}`]),
      ).toMatchObject({ code: 0 });
  },
  600_000,
);
