// client-go and kubectl of each Kubernetes version from 1.35, with a cluster of that version.
//
// @slow-peers go-clients
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { join } from "node:path";
import { minorOf, releaseOf } from "../../../src/api/version.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { ok, TestCluster } from "../support/cluster.ts";
import { clientDirectory, clientVersions } from "../support/go-clients.ts";
import { BOX, buildBox } from "../support/images.ts";

const SERVE = "echo -n hello >/tmp/index.html; echo serving; exec busybox httpd -f -p 8080 -h /tmp";

for (const version of clientVersions) {
  const bin = clientDirectory(version);
  describe.skipIf(lacks(exhaustive, join(bin, "client-go")))(`Kubernetes ${version}`, () => {
    let cluster: TestCluster;

    /** `kubun kubectl`, which has to pick the kubectl of this version from PATH. */
    async function kubectl(args: string[], stdin?: string): Promise<string> {
      const env = {
        PATH: `${bin}:${process.env.PATH}`,
        HOME: cluster.env().HOME!,
        KUBUN_HOME: join(cluster.dir, "kubun"),
      };
      return ok([...cluster.program, "kubectl", `--data-dir=${cluster.dataDir}`, ...args], {
        env,
        stdin,
      });
    }

    beforeAll(async () => {
      cluster = await TestCluster.up([`--kubernetes-version=${version}`]);
      await buildBox(cluster);
      const spec = {
        terminationGracePeriodSeconds: 0,
        containers: [{ name: "web", image: BOX, command: ["sh", "-c", SERVE] }],
      };
      await kubectl(
        ["apply", "-f", "-"],
        JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name: "web" }, spec }),
      );
      await kubectl(["wait", "--for=condition=Ready", "pod/web", "--timeout=100s"]);
    });
    afterAll(() => cluster?.[Symbol.asyncDispose]());

    test("client-go discovers, writes, informs, applies and streams", async () => {
      expect(
        (await ok([join(bin, "client-go")], { env: cluster.env() })).trim().split("\n"),
      ).toEqual([
        `version: ${minorOf(version)}`,
        "built-in resources without a type: []",
        "create: POST application/vnd.kubernetes.protobuf",
        "informer: before after by WATCHLIST application/vnd.kubernetes.protobuf;stream=watch",
        "apply: map[key:1] conflict true",
        "exec: WebSocket",
        "exec: SPDY",
        "port-forward: WebSocket hello",
        "port-forward: SPDY hello",
      ]);
    });

    test("kubectl gets, describes, explains, applies, and reaches a container", async () => {
      expect(await kubectl(["version"])).toContain(`Client Version: ${releaseOf(version)}\n`);
      expect(await kubectl(["get", "all", "-o", "wide"])).toMatch(/pod\/web +1\/1 +Running/);
      expect(await kubectl(["describe", "nodes"])).toContain(releaseOf(version));
      expect(await kubectl(["explain", "pod.spec.containers"])).toContain("imagePullPolicy");
      const manifest = await kubectl([
        "create",
        "deployment",
        "none",
        `--image=${BOX}`,
        "--replicas=0",
        "--dry-run=client",
        "-o",
        "yaml",
      ]);
      expect(await kubectl(["apply", "--server-side", "-f", "-"], manifest)).toBe(
        "deployment.apps/none serverside-applied\n",
      );
      expect(await kubectl(["logs", "web"])).toBe("serving\n");
      expect(await kubectl(["exec", "-i", "web", "--", "cat"], "input")).toBe("input");
    });
  });
}
