// Swap, huge pages and OOM kills, against the real kernel. `scripts/machine` provides the features
// that other machines lack.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { readMachineInfo } from "../kubelet/node/machine.ts";
import { container, TestNode, type TestRuntime } from "../kubelet/testing/node.ts";
import { cgroups } from "../platform/linux/cgroup.ts";
import { startEmbedded } from "./embedded-runtime.ts";
import { containers, lacks } from "./needs.ts";

const MIB = 2 ** 20;
const { memory, hugePages, info } = readMachineInfo(DEFAULT_VERSION);
const isUnified = cgroups().version === 2;

describe.skipIf(lacks(...containers))("a container", () => {
  let runtime: TestRuntime;
  let node: TestNode;
  beforeAll(async () => {
    runtime = await startEmbedded();
    node = await TestNode.start(runtime, {
      memorySwapBehavior: "LimitedSwap",
      seccompDefault: true,
    });
  });
  afterAll(async () => {
    await node?.[Symbol.asyncDispose]();
    await runtime?.[Symbol.asyncDispose]();
  });

  async function outputOf(
    ...[name, script, container, spec]: Parameters<TestNode["run"]>
  ): Promise<string> {
    await node.run(name, script, container, { restartPolicy: "Never", ...spec });
    await node.waitForCompletion(name);
    return (await node.logs(name)).trim();
  }

  test("that is Guaranteed gets no swap", async () => {
    const all = { cpu: "100m", memory: "64Mi" };
    const file = isUnified ? "memory.swap.max" : "memory/memory.memsw.limit_in_bytes";
    expect(
      await outputOf("sure", `cat /sys/fs/cgroup/${file}`, {
        resources: { requests: all, limits: all },
      }),
    ).toBe(isUnified ? "0" : `${64 * MIB}`);
  });

  test.skipIf(lacks(["cgroup v2 and swap", isUnified && Boolean(info.swap)]))(
    "that is Burstable can exceed its limit by its share of the swap",
    async () => {
      const resources = { requests: { memory: "255Mi" }, limits: { memory: "256Mi" } };
      const script =
        "dd if=/dev/zero of=/dev/shm/a bs=1M count=60; dd if=/dev/zero of=/dev/null bs=210M count=1";
      const output = await outputOf(
        "swaps",
        `{ ${script}; } 2>/dev/null; cat /sys/fs/cgroup/memory.swap.max /sys/fs/cgroup/memory.swap.current`,
        { resources },
      );
      const [limit, used] = output.split("\n").map(Number);
      expect(Math.abs(limit! - ((255 * MIB) / memory) * info.swap!.capacity!)).toBeLessThan(65_536);
      expect(used).toBeGreaterThan(0);
    },
  );

  test.skipIf(lacks(["cgroup v2", isUnified]))(
    "ends as a whole when one of its processes is out of memory",
    async () => {
      const all = { memory: "32Mi" };
      const script = "dd if=/dev/zero of=/dev/null bs=64M count=1; echo went on";
      expect(
        await outputOf("greedy", script, { resources: { requests: all, limits: all } }),
      ).not.toContain("went on");
      expect(container(await node.pod("greedy")).state?.terminated).toMatchObject({
        reason: "OOMKilled",
        exitCode: 137,
      });
    },
  );

  test.skipIf(
    lacks([
      "cgroup v2 and huge pages of 2 MiB",
      isUnified && hugePages["hugepages-2Mi"]! >= 8 * MIB,
    ]),
  )("has the huge pages that it asks for, in a volume too, and others have none", async () => {
    const { status } = await node.node();
    expect(status?.allocatable?.["hugepages-2Mi"]).toBe(`${hugePages["hugepages-2Mi"]! / MIB}Mi`);
    const all = { memory: "64Mi", "hugepages-2Mi": "4Mi" };
    const container = {
      resources: { requests: all, limits: all },
      volumeMounts: [{ name: "pages", mountPath: "/pages" }],
    };
    const script =
      "for n in 4 6; do busybox fallocate -l $((n << 20)) /pages/$n 2>/dev/null && echo $n; rm -f /pages/$n; done";
    expect(
      await outputOf("huge", script, container, {
        volumes: [{ name: "pages", emptyDir: { medium: "HugePages" } }],
      }),
    ).toBe("4");
    expect(await outputOf("small", "cat /sys/fs/cgroup/hugetlb.2MB.max")).toBe("0");
  });

  test("gets the runtime's seccomp profile with --seccomp-default, unless it names another", async () => {
    const script = "grep Seccomp: /proc/self/status";
    expect(await outputOf("filtered", script)).toBe("Seccomp:\t2");
    expect(
      await outputOf("free", script, {
        securityContext: { seccompProfile: { type: "Unconfined" } },
      }),
    ).toBe("Seccomp:\t0");
  });
});
