import { expect, test } from "bun:test";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { pods, resource, resourceClaims } from "../../../client/resources.ts";
import { eventually, until } from "../../../testing/until.ts";
import { DRIVER, testDriver } from "../device-driver.ts";
import { container } from "../node.ts";
import type { KubeletFixture } from "./subject.ts";

const CDI_FILE = `/var/run/cdi/${DRIVER}.json`;

export function claimTests(subject: () => KubeletFixture): void {
  test("a container starts with its claim's devices, which are unprepared after it terminates", async () => {
    const { node } = subject();
    mkdirSync("/var/run/cdi", { recursive: true });
    const containerEdits = {
      env: ["CARD=first"],
      deviceNodes: [{ path: "/dev/card", hostPath: "/dev/zero" }],
    };
    writeFileSync(
      CDI_FILE,
      JSON.stringify({
        cdiVersion: "0.6.0",
        kind: `${DRIVER}/device`,
        devices: [{ name: "card", containerEdits }],
      }),
    );
    const driver = await testDriver(node.rootDir);
    try {
      const claims = resource(node.api, resourceClaims, "default");
      const spec = { resourceClaims: [{ name: "gpu", resourceClaimName: "card" }] };
      const pod = await node.run(
        "claims",
        'test -c /dev/card && echo "$CARD"',
        { resources: { claims: [{ name: "gpu" }] } },
        spec,
      );
      const claim = await claims.create({ metadata: { name: "card" }, spec: { devices: {} } });
      const allocation = {
        devices: { results: [{ request: "r", driver: DRIVER, pool: "n1", device: "card" }] },
      };
      const reservedFor = [{ resource: "pods", name: "claims", uid: pod.metadata.uid! }];
      await claims.updateStatus({ ...claim, status: { allocation, reservedFor } });
      const { status } = await node.node();
      if (/^containerd:..1\.[0-6]\./.test(status!.nodeInfo!.containerRuntimeVersion)) {
        await node.until("claims", "is refused", (p) =>
          container(p)?.state?.waiting?.message?.includes(
            "does not support Container Device Interface",
          ),
        );
      } else {
        await node.until(
          "claims",
          "has run",
          (p) => container(p)?.state?.terminated ?? container(p)?.lastState?.terminated,
        );
        // The log may already be that of the next instance.
        await eventually(async () => expect(await node.logs("claims")).toContain("first"));
      }
      expect(driver.calls).toEqual(["prepare card"]);
      await node.delete("claims");
      await node.waitForDeletion("claims");
      await until("its end", () => driver.calls.includes("unprepare card"));
    } finally {
      await driver.stop();
      rmSync(CDI_FILE, { force: true });
    }
  });

  test("the claim that the scheduler made for an extended resource is prepared", async () => {
    const { node } = subject();
    await using cleanUp = new AsyncDisposableStack();
    const driver = cleanUp.adopt(await testDriver(node.rootDir), (started) => started.stop());
    const [name, resourceName] = ["extended", "example.com/gpu"];
    const { metadata } = await node.run(
      name,
      "true",
      { resources: { limits: { [resourceName]: "1" } } },
      { nodeName: "" },
    );
    const claims = resource(node.api, resourceClaims, "default");
    const ownerReferences = [
      { apiVersion: "v1", kind: "Pod", name, uid: metadata.uid!, controller: true },
    ];
    const claim = await claims.create({
      metadata: { name, ownerReferences },
      spec: { devices: {} },
    });
    const allocation = {
      devices: { results: [{ request: "r", driver: DRIVER, pool: "n1", device: "card" }] },
    };
    await claims.updateStatus({
      ...claim,
      status: { allocation, reservedFor: [{ resource: "pods", name, uid: metadata.uid! }] },
    });
    const extendedResourceClaimStatus = {
      resourceClaimName: name,
      requestMappings: [{ containerName: "c", resourceName, requestName: "r" }],
    };
    const target = { ...pods, namespace: "default", name };
    await node.api.patch({ ...target, subresource: "status" }, "merge", {
      status: { extendedResourceClaimStatus },
    });
    await node.api.patch(target, "merge", { spec: { nodeName: "n1" } });
    // No CDI spec describes the device, so the container must not start.
    await node.until(name, "asks for its device", (p) =>
      container(p)?.state?.waiting?.message?.includes("CDI"),
    );
    await node.delete(name);
    await node.waitForDeletion(name);
    expect(driver.calls).toEqual([`prepare ${name}`, `unprepare ${name}`]);
  });
}
