// Tests what unprivileged containers cannot do to the machine.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { readText } from "../platform/files.ts";
import { MountPropagation, NamespaceMode } from "../rpc/gen/cri/runtime_pb.ts";
import { containers, lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";
import * as layout from "./model/layout.ts";
import { TestHost } from "./testing/host.ts";
import {
  type ContainerInit,
  logOf,
  type PodInit,
  runPod,
  startContainer,
  waitForExit,
} from "./testing/pods.ts";

describe.skipIf(lacks(...containers))(
  "the machine is safe from containers that are not privileged",
  () => {
    let host: TestHost;
    beforeAll(async () => {
      host = await new TestHost().up();
      await host.busybox();
    });
    afterAll(async () => {
      await host?.[Symbol.asyncDispose]();
    });

    test("its sysctls and cgroups are read-only for them, even if the caller lists no read-only path", async () => {
      const pod = await runPod(host);
      const id = await startContainer(host, pod, "cat /proc/self/mounts");
      await waitForExit(host, id);
      const mounts = (await logOf(host, id)).split("\n").map((line) => line.split(" "));
      /**
       * Uses the mount that contains the path: the deepest, and the last one on that mount point.
       */
      const options = (path: string) =>
        mounts
          .filter(
            ([, point]) => path === point || path.startsWith(point === "/" ? "/" : `${point}/`),
          )
          .reduce((deepest, m) => (m[1]!.length >= deepest[1]!.length ? m : deepest))[3]!
          .split(",");
      const places = [
        "/proc/sys/vm/swappiness",
        "/proc/sysrq-trigger",
        "/proc/irq",
        "/proc/bus",
        "/sys/kernel",
      ];
      const groups = mounts
        .filter(([, , type]) => type!.startsWith("cgroup"))
        .map(([, point]) => point!);
      const writable = [...places, ...groups].filter(
        (p) => existsSync(p) && !options(p).includes("ro"),
      );
      expect(writable).toEqual([]);
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    });

    const apparmor = readText("/sys/module/apparmor/parameters/enabled")?.startsWith("Y") ?? false;
    test.skipIf(lacks(["AppArmor in the kernel", apparmor]))(
      "AppArmor denies mounts, but allows ordinary work",
      async () => {
        const pod = await runPod(host);
        const script = `cat /proc/self/attr/current; echo mine > /tmp-file && cat /tmp-file; ls /sys/fs/cgroup >/dev/null && echo sees
      mkdir /m; mount -t tmpfs none /m 2>&1; sleep 9 & kill $! && echo signals; wait; exit 0`;
        const security = { capabilities: { addCapabilities: ["SYS_ADMIN"] }, noNewPrivs: false };
        const id = await startContainer(host, pod, script, {
          linux: { securityContext: security },
        } as ContainerInit);
        await waitForExit(host, id);
        const logLines = (await logOf(host, id)).split("\n");
        expect(logLines[0]).toBe(`kubun-${host.id} (enforce)`);
        expect(logLines).toContainEqual(expect.stringMatching(/mount: .*Permission denied/));
        expect(logLines.filter((line) => ["mine", "sees", "signals"].includes(line))).toEqual([
          "mine",
          "sees",
          "signals",
        ]);
        await host.runtime.removePodSandbox({ podSandboxId: pod.id });
      },
    );

    test("kernel parameters are set for the pod alone", async () => {
      const before = readFileSync("/proc/sys/kernel/msgmax", "utf8");
      const sysctls = {
        "kernel.msgmax": "9001",
        "net/ipv4/ip_local_port_range": "40000 40100",
        "kernel.domainname": "pod.test",
      };
      const pod = await runPod(host, { linux: { sysctls } } as Partial<PodInit>);
      const id = await startContainer(
        host,
        pod,
        "cat /proc/sys/kernel/msgmax /proc/sys/net/ipv4/ip_local_port_range /proc/sys/kernel/domainname",
      );
      await waitForExit(host, id);
      expect((await logOf(host, id)).split(/\s+/)).toEqual(["9001", "40000", "40100", "pod.test"]);
      expect(readFileSync("/proc/sys/kernel/msgmax", "utf8")).toBe(before);
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    });

    const hostNetwork = { securityContext: { namespaceOptions: { network: NamespaceMode.NODE } } };
    const hostIpc = { securityContext: { namespaceOptions: { ipc: NamespaceMode.NODE } } };
    const ids = { containerId: 0, hostId: 1_000_000, length: 65_536 };
    const users = (uids: object[], gids = uids, mode = NamespaceMode.POD) => ({
      securityContext: { namespaceOptions: { usernsOptions: { mode, uids, gids } } },
    });
    test.each([
      // No such parameter exists, so that nothing could be written.
      [
        { sysctls: { "vm.kubun_test": "1" } },
        'sysctl "vm.kubun_test" is not in a separate kernel namespace',
      ],
      [{ sysctls: { "net/../vm/kubun_test": "1" } }, 'sysctl "net/../vm/kubun_test" is not a name'],
      [
        { ...hostNetwork, sysctls: { "net.kubun_test": "1" } },
        `sysctl "net.kubun_test" is not allowed in the host's net namespace`,
      ],
      [
        { ...hostIpc, sysctls: { "fs.mqueue.kubun_test": "1" } },
        `sysctl "fs.mqueue.kubun_test" is not allowed in the host's ipc namespace`,
      ],
      [users([]), "a user namespace requires exactly one mapping of user IDs, got 0"],
      [
        users([ids], [ids, ids]),
        "a user namespace requires exactly one mapping of group IDs, got 2",
      ],
      [
        users([{ ...ids, containerId: 1 }]),
        "the mapping of user IDs must start at container user 0",
      ],
      [users([ids], [{ ...ids, hostId: 5 }]), "users and groups must be mapped to the same IDs"],
      [users([ids], [ids], NamespaceMode.CONTAINER), "unsupported user namespace mode: CONTAINER"],
      [{ cgroupParent: "/a/../../b" }, 'cgroup parent "/a/../../b" is outside its hierarchy'],
    ])("a sandbox with %j is refused, and nothing of it stays", async (linux, message) => {
      await expect(runPod(host, { linux } as Partial<PodInit>)).rejects.toThrow(message);
      expect(readdirSync(layout.sandboxes(host.options))).toEqual([]);
    });

    const mount = { hostPath: "/tmp", containerPath: "/m", recursiveReadOnly: true };
    test.each([
      [
        { linux: { securityContext: { privileged: true } } },
        "no privileged container allowed in sandbox",
      ],
      [
        { linux: { securityContext: { runAsGroup: { value: 5n } } } },
        'user group "5" is specified without user',
      ],
      [{ mounts: [mount] }, `mount "/m" can't be recursively read-only without being read-only`],
      [
        {
          mounts: [
            { ...mount, readonly: true, propagation: MountPropagation.PROPAGATION_BIDIRECTIONAL },
          ],
        },
        `mount "/m" can't be recursively read-only with propagation PROPAGATION_BIDIRECTIONAL`,
      ],
    ])("a container is refused: %#", async (more, message) => {
      const pod = await runPod(host);
      await expect(
        startContainer(host, pod, "true", more as Partial<ContainerInit>),
      ).rejects.toThrow(message);
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    });

    test("a container sees the processes of its own pod at most", async () => {
      const [pod, other] = [await runPod(host), await runPod(host)];
      const target = await startContainer(host, other, "sleep 1000");
      const sees = (namespaceOptions: object) =>
        ({ linux: { securityContext: { namespaceOptions } } }) as Partial<ContainerInit>;
      const all = await startContainer(host, pod, "echo $$", sees({ pid: NamespaceMode.NODE }));
      await waitForExit(host, all);
      expect(await logOf(host, all)).toBe("1");
      const joined = startContainer(
        host,
        pod,
        "true",
        sees({ pid: NamespaceMode.TARGET, targetId: target }),
      );
      await expect(joined).rejects.toThrow("invalid target container: ");
      for (const { id } of [pod, other]) await host.runtime.removePodSandbox({ podSandboxId: id });
    });

    test("the stop signal is sent only once for repeated stops", async () => {
      const pod = await runPod(host);
      const id = await startContainer(
        host,
        pod,
        "n=0; trap 'n=$((n+1))' TERM; echo up; until [ $n -gt 0 ]; do sleep 0.02; done; sleep 0.5; echo $n",
      );
      await until("the container's output", async () => await logOf(host, id));
      await Promise.all(
        [10n, 9n, 8n].map((timeout) => host.runtime.stopContainer({ containerId: id, timeout })),
      );
      expect(await logOf(host, id)).toBe("up\n1");
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    });
  },
);
