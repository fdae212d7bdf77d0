// Kubelet tests that run against every container runtime.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { lacks, type Need } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { TestNode, type TestRuntime } from "./node.ts";
import { claimTests } from "./suite/claims.ts";
import { containerTests } from "./suite/containers.ts";
import { defaultsTests } from "./suite/defaults.ts";
import { lifecycleTests } from "./suite/lifecycle.ts";
import { recoveryTests } from "./suite/recovery.ts";
import { rejectionTests } from "./suite/refusals.ts";
import { serverTests } from "./suite/server.ts";
import { volumeTests } from "./suite/volumes.ts";

/** Defines the suite for one runtime. */
export function kubeletSuite(
  name: string,
  needs: readonly Need[],
  start: () => Promise<TestRuntime>,
): void {
  describe.skipIf(lacks(...needs))(`a kubelet on ${name}`, () => tests(name, start));
}

function tests(name: string, start: () => Promise<TestRuntime>): void {
  let runtime: TestRuntime;
  let node: TestNode;
  beforeAll(async () => {
    runtime = await start();
    node = await TestNode.start(runtime);
  });
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
    await runtime?.[Symbol.asyncDispose]();
  });

  test("registers a node that is Ready, with a lease", async () => {
    const { status, metadata } = await node.node();
    expect(status?.conditions?.find((c) => c.type === "Ready")).toMatchObject({
      status: "True",
      reason: "KubeletReady",
    });
    expect(metadata.labels).toMatchObject({
      "kubernetes.io/hostname": "n1",
      "kubernetes.io/os": "linux",
    });
    expect(status?.nodeInfo?.containerRuntimeVersion).toStartWith(`${name}://`);
    expect(status?.capacity).toMatchObject({ pods: "110" });
    const lease = await until("a lease", () =>
      node.api
        .get<{ spec: { holderIdentity: string } }>({
          group: "coordination.k8s.io",
          version: "v1",
          resource: "leases",
          namespace: "kube-node-lease",
          name: "n1",
        })
        .catch(() => undefined),
    );
    expect(lease.spec.holderIdentity).toBe("n1");
  });

  const subject = () => ({ node, runtime });
  containerTests(subject);
  defaultsTests(subject);
  volumeTests(subject);
  claimTests(subject);
  lifecycleTests(subject);
  serverTests(subject);
  rejectionTests(subject);
  // These must run last, because their final test removes the node.
  recoveryTests(subject);
}
