// The embedded runtime with real runc, conmon and CNI plugins, over gRPC.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { NETWORK_NAME } from "../network/cni.ts";
import { readJson } from "../platform/files.ts";
import { detachMount, mount } from "../platform/linux/mount.ts";
import { identifyProcess, run } from "../platform/process.ts";
import {
  ContainerEventType,
  ContainerState,
  NamespaceMode,
  PodSandboxState,
} from "../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import { containers, lacks } from "../testing/needs.ts";
import { freePort } from "../testing/ports.ts";
import { eventually, until } from "../testing/until.ts";
import * as layout from "./model/layout.ts";
import { removeAll } from "./remove-all.ts";
import { busyboxLayer, dockerArchive, tarOf } from "./testing/archives.ts";
import { BUSYBOX, machineState, TestHost } from "./testing/host.ts";
import { logOf, podConfig, runPod, startContainer, statusOf, waitForExit } from "./testing/pods.ts";

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

async function refused(call: Promise<unknown>): Promise<RpcError> {
  return await call.then(
    () => {
      throw new Error("it was not refused");
    },
    (error: unknown) => {
      if (error instanceof RpcError) return error;
      throw error;
    },
  );
}

describe.skipIf(lacks(...containers))("embedded runtime", () => {
  let host: TestHost;
  beforeAll(async () => {
    host = await new TestHost().up();
    await host.busybox();
  });
  afterAll(async () => {
    await host?.[Symbol.asyncDispose]();
  });

  test("a pod gets an address, and its containers share its hostname, resolver and network", async () => {
    const pod = await runPod(host, {
      dnsConfig: { servers: ["10.96.0.10"], searches: ["svc.test"], options: ["ndots:5"] },
    } as never);
    const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
    expect(status?.state).toBe(PodSandboxState.SANDBOX_READY);
    expect(status?.network?.ip).toMatch(/^10\.199\.\d+\.\d+$/);
    const id = await startContainer(
      host,
      pod,
      "hostname; cat /etc/resolv.conf; ip -4 addr show eth0 | grep -o 'inet [0-9.]*'; echo $FROM_IMAGE; exit 7",
    );
    const exit = await waitForExit(host, id);
    expect(exit.exitCode).toBe(7);
    expect(exit.reason).toBe("Error");
    expect(exit.finishedAt).toBeGreaterThanOrEqual(exit.startedAt);
    expect(await logOf(host, id)).toBe(
      `${pod.config.hostname}\nsearch svc.test\nnameserver 10.96.0.10\noptions ndots:5\ninet ${status?.network?.ip}\n1`,
    );
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    expect((await refused(host.runtime.podSandboxStatus({ podSandboxId: pod.id }))).code).toBe(
      Code.NotFound,
    );
    expect((await refused(host.runtime.containerStatus({ containerId: id }))).code).toBe(
      Code.NotFound,
    );
  });

  test("a container ends no earlier than it began, though the exit file's time is of a coarser clock", async () => {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "sleep 60");
    const exits = layout.exits(host.options);
    const written = join(exits, `${id}.written`);
    writeFileSync(written, "3");
    const { startedAt } = await statusOf(host, id);
    const early = Number(startedAt / 1_000_000n - 2n) / 1000;
    utimesSync(written, early, early);
    renameSync(written, join(exits, id));
    const exit = await waitForExit(host, id);
    expect([exit.exitCode, exit.startedAt, exit.finishedAt]).toEqual([3, startedAt, startedAt]);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a container that exits on a full disk keeps its exit code", async () => {
    const pod = await runPod(host);
    const exits = layout.exits(host.options);
    using cleanup = new DisposableStack();
    mount("tmpfs", exits, "tmpfs", 0, "size=4k");
    cleanup.defer(() => void detachMount(exits));
    expect(() => writeFileSync(join(exits, "filler"), Buffer.alloc(2 ** 20))).toThrow("ENOSPC");
    const id = await startContainer(host, pod, "exit 0");
    expect(await waitForExit(host, id)).toMatchObject({ exitCode: 0, reason: "Completed" });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("stopping sends the stop signal, then kills after the grace period", async () => {
    const pod = await runPod(host);
    // It exits with 0 only if it is given time after the signal.
    const kind = await startContainer(
      host,
      pod,
      "trap 'sleep 1; exit 0' TERM; echo up; while :; do sleep 0.05; done",
    );
    const ignoresSignal = await startContainer(
      host,
      pod,
      "trap '' TERM; echo up; while :; do sleep 0.05; done",
    );
    await until(
      "both containers to start",
      async () => (await logOf(host, kind)) && (await logOf(host, ignoresSignal)),
    );
    await host.runtime.stopContainer({ containerId: kind, timeout: 100n });
    expect((await statusOf(host, kind)).exitCode).toBe(0);
    await host.runtime.stopContainer({ containerId: ignoresSignal, timeout: 1n });
    expect((await statusOf(host, ignoresSignal)).exitCode).toBe(137);
    await host.runtime.stopContainer({ containerId: ignoresSignal, timeout: 1n });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a container that is stopped before it has a SIGTERM handler still gets the signal", async () => {
    const pod = await runPod(host);
    const containerId = await startContainer(
      host,
      pod,
      "sleep 0.05; trap 'exit 0' TERM; sleep 1000 & wait",
      { linux: { securityContext: { namespaceOptions: { pid: NamespaceMode.CONTAINER } } } },
    );
    await host.runtime.stopContainer({ containerId, timeout: 10n });
    expect((await statusOf(host, containerId)).exitCode).toBe(0);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a missing command fails the start and shows in the container's status", async () => {
    const pod = await runPod(host);
    const config = {
      metadata: { name: "no" },
      image: { image: "test.local/busybox:1" },
      command: ["/no/such"],
      linux: {},
    };
    const { containerId } = await host.runtime.createContainer({
      podSandboxId: pod.id,
      config,
      sandboxConfig: pod.config,
    });
    const error = await refused(host.runtime.startContainer({ containerId }));
    expect(error.message).toContain('exec: "/no/such": stat /no/such: no such file or directory');
    expect(error.message).toStartWith(
      "failed to create containerd task: failed to create shim task: OCI runtime create failed: ",
    );
    const status = await statusOf(host, containerId);
    expect([status.state, status.exitCode, status.reason]).toEqual([
      ContainerState.CONTAINER_EXITED,
      128,
      "StartError",
    ]);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("an image's volumes are writable with a read-only root, and start with the image's content", async () => {
    const file = join(host.dir, "volumes.tar");
    const layer = await tarOf([
      { name: "data/", mode: 0o1777, uid: 7 },
      { name: "data/there", content: "from the image" },
    ]);
    const volumes = { "/data": {}, "/new/place/": {}, "/mounted": {} };
    writeFileSync(
      file,
      await dockerArchive("test.local/volumes:1", [(await busyboxLayer())!, layer], {
        Volumes: volumes,
      }),
    );
    await host.imports.import({ path: file });
    const pod = await runPod(host);
    mkdirSync(join(host.dir, "mounted"));
    writeFileSync(join(host.dir, "mounted/own"), "");
    const id = await startContainer(
      host,
      pod,
      "exec 2>&1; ls -ld /data; cat /data/there; echo; echo x > /data/new && echo x > /new/place/new && ls /mounted; echo x > /root",
      {
        image: { image: "test.local/volumes:1" },
        mounts: [{ containerPath: "/mounted", hostPath: join(host.dir, "mounted") }],
        linux: { securityContext: { readonlyRootfs: true } },
      } as never,
    );
    await waitForExit(host, id);
    const lines = (await logOf(host, id)).split("\n");
    expect(lines[0]).toMatch(/^drwxrwxrwt +\d+ 7 /);
    expect(lines.slice(1)).toEqual([
      "from the image",
      "own",
      "sh: can't create /root: Read-only file system",
    ]);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("an image, or a part of it, is mounted as a read-only volume whose programs run", async () => {
    const pod = await runPod(host);
    const image = { image: BUSYBOX };
    const mounts = [
      { containerPath: "/whole", image },
      { containerPath: "/part", image, imageSubPath: "bin" },
    ];
    const id = await startContainer(
      host,
      pod,
      "ls /part/sh; touch /whole/x; /part/sh -c 'echo started'",
      { mounts } as never,
    );
    await waitForExit(host, id);
    const log = await logOf(host, id);
    expect(log).toContain("/part/sh\n");
    expect(log).toContain("Read-only file system");
    expect(log).toContain("started");
    const missing = { mounts: [{ containerPath: "/part", image, imageSubPath: "none" }] } as never;
    expect((await refused(startContainer(host, pod, "true", missing))).message).toContain(
      '"none" is not in',
    );
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("execSync gives both streams and the code, and ends at its timeout", async () => {
    const pod = await runPod(host);
    const containerId = await startContainer(host, pod, "sleep 100");
    const result = await host.runtime.execSync({
      containerId,
      cmd: ["sh", "-c", "echo out; echo err >&2; exit 3"],
      timeout: 60n,
    });
    expect([text(result.stdout), text(result.stderr), result.exitCode]).toEqual([
      "out\n",
      "err\n",
      3,
    ]);
    const late = await refused(
      host.runtime.execSync({ containerId, cmd: ["sleep", "50"], timeout: 1n }),
    );
    expect(late.code).toBe(Code.DeadlineExceeded);
    const absent = await refused(
      host.runtime.execSync({ containerId, cmd: ["/absent"], timeout: 60n }),
    );
    expect(absent.message).toContain("/absent");
    const ps = await host.runtime.execSync({ containerId, cmd: ["ps"], timeout: 60n });
    expect(text(ps.stdout)).not.toContain("sleep 50");
    const script = "sleep 501 & setsid sleep 502 & (sleep 503 &); sleep 504; touch /done";
    const shell = await refused(
      host.runtime.execSync({ containerId, cmd: ["sh", "-c", script], timeout: 1n }),
    );
    expect(shell.code).toBe(Code.DeadlineExceeded);
    await until("the children of the shell to be killed", async () => {
      const { stdout } = await host.runtime.execSync({ containerId, cmd: ["ps"] });
      return !text(stdout).includes("sleep 50");
    });
    expect((await host.runtime.execSync({ containerId, cmd: ["ls", "/done"] })).exitCode).toBe(1);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("users, groups, capabilities, read-only roots and mounts are as asked", async () => {
    const pod = await runPod(host);
    const directory = join(host.dir, "volume");
    mkdirSync(directory);
    writeFileSync(join(directory, "greeting"), "hi from the host");
    const id = await startContainer(
      host,
      pod,
      "id; cat /data/greeting; echo; (echo x > /data/no) 2>&1; (echo x > /no) 2>&1; grep CapBnd /proc/self/status; grep NoNewPrivs /proc/self/status; echo x > /rw/yes",
      {
        mounts: [
          { containerPath: "/data", hostPath: directory, readonly: true },
          { containerPath: "/rw", hostPath: join(host.dir, "made") },
        ],
        linux: {
          securityContext: {
            runAsUser: { value: 1001n },
            supplementalGroups: [2000n],
            readonlyRootfs: true,
            noNewPrivs: true,
            capabilities: { dropCapabilities: ["ALL"], addCapabilities: ["NET_BIND_SERVICE"] },
          },
        },
      } as never,
    );
    await waitForExit(host, id);
    const log = await logOf(host, id);
    expect(log).toContain("uid=1001(app) gid=1002(app) groups=1002(app),1003(extra),2000");
    expect(log).toContain("hi from the host");
    expect(log).toContain("can't create /data/no: Read-only file system");
    expect(log).toContain("can't create /no: Read-only file system");
    expect(log).toContain("0000000000000400");
    expect(log).toContain("NoNewPrivs:\t1");
    const { user } = await statusOf(host, id);
    expect(user?.linux?.uid).toBe(1001n);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("with the default seccomp profile programs run and mounting doesn't", async () => {
    const pod = await runPod(host);
    const security = {
      seccomp: { profileType: 0 },
      capabilities: { addCapabilities: ["SYS_PTRACE"] },
    };
    const id = await startContainer(
      host,
      pod,
      "grep Seccomp: /proc/self/status; mount -t tmpfs x /tmp; ls / | head -1",
      {
        linux: { securityContext: security },
      } as never,
    );
    await waitForExit(host, id);
    const log = await logOf(host, id);
    expect(log).toContain("Seccomp:\t2");
    expect(log).toContain("permission denied");
    expect(log).toContain("bin");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("resources become limits of the container's group, and can change", async () => {
    const pod = await runPod(host);
    const containerId = await startContainer(host, pod, "sleep 100", {
      linux: {
        resources: {
          memoryLimitInBytes: BigInt(64 << 20),
          cpuShares: 512n,
          cpuQuota: 50_000n,
          cpuPeriod: 100_000n,
        },
      },
    } as never);
    const { stats } = await host.runtime.containerStats({ containerId });
    expect(stats?.memory?.workingSetBytes?.value).toBeGreaterThan(0n);
    expect(stats?.memory?.availableBytes?.value).toBeLessThan(BigInt(64 << 20));
    expect(stats?.cpu?.usageCoreNanoSeconds?.value).toBeGreaterThan(0n);
    await host.runtime.updateContainerResources({
      containerId,
      linux: { memoryLimitInBytes: BigInt(128 << 20) },
    });
    const after = await host.runtime.containerStats({ containerId });
    expect(after.stats?.memory?.availableBytes?.value).toBeGreaterThan(BigInt(64 << 20));
    const podStats = await host.runtime.podSandboxStats({ podSandboxId: pod.id });
    expect(podStats.stats?.linux?.network?.defaultInterface?.name).toBe("eth0");
    expect(podStats.stats?.linux?.containers.length).toBe(1);
    const { descriptors } = await host.runtime.listMetricDescriptors({});
    const { podMetrics } = await host.runtime.listPodSandboxMetrics({});
    const reported = podMetrics.find((p) => p.podSandboxId === pod.id)!;
    const metrics = [...reported.metrics, ...reported.containerMetrics.flatMap((c) => c.metrics)];
    expect(descriptors.filter(({ name }) => !metrics.some((m) => m.name === name))).toEqual([]);
    for (const { name, labelValues } of metrics)
      expect(descriptors.find((d) => d.name === name)?.labelKeys).toHaveLength(labelValues.length);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test.each([true, false])(
    "a container that exceeds its memory limit is OOMKilled (with conmon's marker: %p)",
    async (reported) => {
      const pod = await runPod(host);
      const config = {
        metadata: { name: "greedy", attempt: 0 },
        image: { image: BUSYBOX },
        command: ["dd", "if=/dev/zero", "of=/dev/null", "bs=200M", "count=2"],
        logPath: "greedy/0.log",
        linux: { resources: { memoryLimitInBytes: BigInt(16 << 20), memorySwapLimitInBytes: 0n } },
      };
      const { containerId } = await host.runtime.createContainer({
        podSandboxId: pod.id,
        config,
        sandboxConfig: pod.config,
      } as never);
      // conmon's OOM marker, which may also be written too late.
      if (!reported)
        symlinkSync("/nowhere/at/all", join(layout.containerDir(host.options, containerId), "oom"));
      await host.runtime.startContainer({ containerId });
      const status = await waitForExit(host, containerId);
      expect([status.exitCode, status.reason]).toEqual([137, "OOMKilled"]);
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    },
  );

  test("containers of a pod share a PID namespace where it asks for that", async () => {
    const namespaceOptions = { pid: NamespaceMode.POD };
    const pod = await runPod(host, { linux: { securityContext: { namespaceOptions } } } as never);
    const linux = { securityContext: { namespaceOptions } };
    const first = await startContainer(host, pod, "echo up; sleep 4321", { linux } as never);
    await until("the first container's shell", async () => (await logOf(host, first)) === "up");
    const second = await startContainer(host, pod, "ps", { linux } as never);
    await waitForExit(host, second);
    const log = await logOf(host, second);
    expect(log).toContain("/pause");
    expect(log).toContain("sleep 4321");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a pod on the host's network has the host's links and no address of its own", async () => {
    const pod = await runPod(host, {
      linux: { securityContext: { namespaceOptions: { network: NamespaceMode.NODE } } },
    } as never);
    const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
    expect(status?.network?.ip).toBe("");
    const links = () => readdirSync("/sys/class/net").sort();
    // Other tests add and remove links, so compare only when the list was stable.
    const [before, inside] = await until(
      "a listing while the interfaces do not change",
      async () => {
        const before = links();
        const id = await startContainer(host, pod, "ls /sys/class/net");
        await waitForExit(host, id);
        return Bun.deepEquals(before, links())
          ? [before, (await logOf(host, id)).split("\n").sort()]
          : undefined;
      },
    );
    expect(inside).toEqual(before!);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("every change emits an event immediately", async () => {
    const stop = new AbortController();
    const seen: string[] = [];
    const stream = (async () => {
      for await (const event of host.runtime.getContainerEvents({}, { signal: stop.signal })) {
        seen.push(
          `${event.containerId.slice(0, 6)} ${ContainerEventType[event.containerEventType]}`,
        );
      }
    })().catch((error: unknown) => error);
    // The stream is open once an event comes through.
    const first = await runPod(host);
    const pod = await until("the first event", async () =>
      seen.length > 0 ? first : undefined,
    ).catch(() => first);
    const id = await startContainer(host, pod, "exit 0");
    // The events of the first pod may still be arriving, so filter by ID.
    const own = () => seen.filter((s) => s.startsWith(id.slice(0, 6)));
    await waitForExit(host, id);
    await until("the STOPPED event", () => own().some((s) => s.includes("STOPPED")));
    await host.runtime.removeContainer({ containerId: id });
    await until("the DELETED event", () => own().some((s) => s.includes("DELETED")));
    expect(own()).toEqual(
      ["CREATED", "STARTED", "STOPPED", "DELETED"].map(
        (e) => `${id.slice(0, 6)} CONTAINER_${e}_EVENT`,
      ),
    );
    stop.abort();
    await stream;
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a pod that is stopped counts as ended before its containers do", async () => {
    const pod = await runPod(host);
    const containerId = await startContainer(host, pod, "sleep 1000");
    const stop = new AbortController();
    const open = Promise.withResolvers<void>();
    const reported = (async () => {
      for await (const event of host.runtime.getContainerEvents({}, { signal: stop.signal })) {
        open.resolve();
        if (
          event.containerId === containerId &&
          event.containerEventType === ContainerEventType.CONTAINER_STOPPED_EVENT
        )
          return event.podSandboxStatus?.state;
      }
      return undefined;
    })();
    const other = await runPod(host);
    await open.promise;
    await host.runtime.stopPodSandbox({ podSandboxId: pod.id });
    expect(await reported).toBe(PodSandboxState.SANDBOX_NOTREADY);
    stop.abort();
    for (const { id } of [pod, other]) await host.runtime.removePodSandbox({ podSandboxId: id });
  });

  test("a pod in a user namespace sees ID-mapped file owners", async () => {
    const ids = [{ containerId: 0, hostId: 1_000_000, length: 65_536 }];
    const namespaceOptions = {
      pid: NamespaceMode.POD,
      usernsOptions: { mode: NamespaceMode.POD, uids: ids, gids: ids },
    };
    const linux = {
      securityContext: { namespaceOptions },
      sysctls: { "net.ipv4.ip_unprivileged_port_start": "1" },
    };
    const pod = await runPod(host, { linux } as never);
    const hostPath = join(host.dir, "owned");
    mkdirSync(hostPath);
    writeFileSync(join(hostPath, "file"), "");
    const script = `cat /proc/self/uid_map /proc/sys/net/ipv4/ip_unprivileged_port_start; stat -c %u / /bin/busybox /data /data/file /etc/hosts
      touch /made /data/made && hostname pod && ls /sys/class/net | wc -l`;
    const mounts = [{ containerPath: "/data", hostPath, uidMappings: ids, gidMappings: ids }];
    const capabilities = { addCapabilities: ["SYS_ADMIN"] };
    const id = await startContainer(host, pod, script, {
      linux: { securityContext: { namespaceOptions, capabilities } },
      mounts,
    } as never);
    expect((await waitForExit(host, id)).exitCode).toBe(0);
    expect((await logOf(host, id)).trim().split(/\s+/)).toEqual([
      "0",
      "1000000",
      "65536",
      "1",
      "0",
      "0",
      "0",
      "0",
      "0",
      "2",
    ]);
    expect(statSync(join(hostPath, "made"))).toMatchObject({ uid: 0, gid: 0 });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a log is reopened after it was renamed", async () => {
    const pod = await runPod(host);
    const containerId = await startContainer(
      host,
      pod,
      "echo one; while [ ! -e /tmp/go ]; do sleep 0.02; done; echo two",
    );
    const { logPath } = await statusOf(host, containerId);
    await until("the log line", () => readFileSync(logPath, "utf8").includes("one"));
    renameSync(logPath, `${logPath}.1`);
    await host.runtime.reopenContainerLog({ containerId });
    expect(existsSync(logPath)).toBe(true);
    await host.runtime.execSync({ containerId, cmd: ["sh", "-c", "echo > /tmp/go"], timeout: 60n });
    await waitForExit(host, containerId);
    expect(await logOf(host, containerId)).toBe("two");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("kubun.dev/bun runs a TypeScript file on kubun's own Bun", async () => {
    const pod = await runPod(host, {}, "bun");
    const app = join(host.dir, "app");
    mkdirSync(app);
    writeFileSync(
      join(app, "main.ts"),
      "const answer: number = 42; console.log(answer, Bun.version, process.argv[2]);",
    );
    const { image } = await host.images.imageStatus({ image: { image: "kubun.dev/bun" } });
    expect(image?.pinned).toBe(true);
    const id = await startContainer(host, pod, "", {
      image: { image: "kubun.dev/bun:latest" },
      command: [],
      args: ["/app/main.ts", "arg"],
      mounts: [{ containerPath: "/app", hostPath: app, readonly: true }],
    } as never);
    expect((await waitForExit(host, id)).exitCode).toBe(0);
    expect(await logOf(host, id)).toBe(`42 ${Bun.version} arg`);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test.skipIf(lacks("nft"))(
    "a host port leads into the pod, from loopback too, and is closed with it",
    async () => {
      const port = freePort();
      const pod = await runPod(host, {
        portMappings: [{ protocol: 0, hostPort: port, containerPort: 8080, hostIp: "" }],
      } as never);
      const shell =
        "while :; do echo -e 'HTTP/1.0 200 OK\\r\\n\\r\\nfrom the pod' | nc -l -p 8080; done";
      await startContainer(host, pod, shell);
      const get = (address: string) =>
        fetch(`http://${address}:${port}/`, { signal: AbortSignal.timeout(1000) }).then((r) =>
          r.text(),
        );
      expect(
        await until("the host port on loopback", () => get("127.0.0.1").catch(() => undefined)),
      ).toContain("from the pod");
      const gateway = (
        await host.runtime.podSandboxStatus({ podSandboxId: pod.id })
      ).status!.network!.ip.replace(/\d+$/, "1");
      expect(
        await until("the host port on the bridge", () => get(gateway).catch(() => undefined)),
      ).toContain("from the pod");
      await host.runtime.removePodSandbox({ podSandboxId: pod.id });
      await expect(get("127.0.0.1")).rejects.toThrow();
      expect((await run(["nft", "list", "tables"])).stdout).not.toContain(
        `kubun-hostport-${host.id}`,
      );
    },
  );

  test.skipIf(lacks("nft", "conntrack"))(
    "a UDP client that keeps its socket reaches each pod that gets the host port",
    async () => {
      const port = freePort();
      const answers = new Set<string>();
      const client = await Bun.udpSocket({
        hostname: "127.0.0.1",
        socket: { data: (_, data) => void answers.add(String(data)), error() {} },
      });
      try {
        for (const name of ["first", "second"]) {
          const pod = await runPod(
            host,
            {
              portMappings: [{ protocol: 1, hostPort: port, containerPort: 8125, hostIp: "" }],
            } as never,
            "bun",
          );
          const script = `Bun.udpSocket({ port: 8125, socket: { data: (s, _, port, ip) => s.send("${name}", port, ip) } })`;
          await startContainer(host, pod, "", {
            image: { image: "kubun.dev/bun:latest" },
            command: ["bun", "-e", script],
          } as never);
          await until("an answer from the pod", async () => {
            // A send reports the ICMP error of an earlier one.
            await Promise.try(() => client.send("?", port, "127.0.0.1")).catch(() => false);
            return answers.has(name);
          });
          await host.runtime.removePodSandbox({ podSandboxId: pod.id });
        }
      } finally {
        client.close();
      }
    },
  );

  test("a container whose monitor was killed is noticed, and can be stopped", async () => {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "trap '' PIPE; while :; do sleep 0.1; done");
    process.kill(
      Number(readFileSync(join(host.options.root, "containers", id, "conmon.pid"), "utf8")),
      "SIGKILL",
    );
    await host.runtime.stopContainer({ containerId: id, timeout: 0n });
    const status = await statusOf(host, id);
    expect([status.state, status.exitCode, status.reason]).toEqual([
      ContainerState.CONTAINER_EXITED,
      255,
      "Unknown",
    ]);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a container whose conmon was killed is stopped, and reported without a relist", async () => {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "sleep 1000");
    const read = (file: string): string =>
      readFileSync(join(host.options.root, "containers", id, file), "utf8");
    process.kill(Number(read("conmon.pid")), "SIGKILL");
    await until("the exit to be recorded", () => JSON.parse(read("state.json")).exit);
    // A process leaves its cgroup's list before it becomes a zombie.
    await eventually(() => expect(identifyProcess(Number(read("pid")))).toBeUndefined());
    expect(await statusOf(host, id)).toMatchObject({
      exitCode: 255,
      message: "conmon, which records the container's output and exit code, has exited",
    });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a sandbox whose pause process was killed is not ready", async () => {
    const namespaceOptions = { pid: NamespaceMode.POD };
    const pod = await runPod(host, { linux: { securityContext: { namespaceOptions } } } as never);
    const pidFile = join(layout.sandboxDir(host.options, pod.id), "holder/pid");
    process.kill(Number(readFileSync(pidFile, "utf8")), "SIGKILL");
    await until("the sandbox to be not ready", async () => {
      const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
      return status?.state === PodSandboxState.SANDBOX_NOTREADY;
    });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a container's exit is reported even if it cannot be saved", async () => {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "sleep 0.3; exit 7");
    const record = join(host.options.root, "containers", id, "state.json");
    rmSync(record);
    mkdirSync(join(record, "in the way"), { recursive: true });
    expect(await waitForExit(host, id)).toMatchObject({ exitCode: 7, reason: "Error" });
    await host.runtime.removeContainer({ containerId: id });
  });

  test("an external kill is reported immediately", async () => {
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "sleep 1000");
    const { info } = await host.runtime.containerStatus({ containerId: id, verbose: true });
    process.kill((JSON.parse(info.info!) as { pid: number }).pid, "SIGKILL");
    expect((await waitForExit(host, id)).exitCode).toBe(137);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("errors use familiar messages", async () => {
    const pod = await runPod(host);
    const absent = await refused(
      host.runtime.createContainer({
        podSandboxId: pod.id,
        config: { image: { image: "absent:1" } },
        sandboxConfig: pod.config,
      }),
    );
    expect(absent.code).toBe(Code.NotFound);
    const handler = await refused(
      host.runtime.runPodSandbox({ config: podConfig(host), runtimeHandler: "gvisor" }),
    );
    expect(handler.message).toBe(
      'failed to get sandbox runtime: no runtime for "gvisor" is configured',
    );
    expect(
      (await refused(host.runtime.createContainer({ podSandboxId: "nope", config: {} }))).code,
    ).toBe(Code.NotFound);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    await host.runtime.stopPodSandbox({ podSandboxId: "nope" });
  });
});

describe.skipIf(lacks(...containers))("after kill -9", () => {
  async function serve(host: TestHost) {
    const child = Bun.spawn(
      [process.execPath, join(import.meta.dir, "testing/serve.ts"), JSON.stringify(host.options)],
      {
        stdout: "pipe",
        stderr: "ignore",
      },
    );
    const { value } = await child.stdout.getReader().read();
    expect(text(value!)).toBe("ready\n");
    return child;
  }

  test("containers run on, the next runtime adopts them, and no exit code is lost", async () => {
    await using host = new TestHost();
    const first = await serve(host);
    host.connect();
    await host.busybox();
    const pod = await runPod(host);
    const runs = await startContainer(host, pod, "echo alive; while :; do sleep 0.1; done");
    const ends = await startContainer(
      host,
      pod,
      "while [ ! -e /tmp/go ]; do sleep 0.02; done; exit 9",
    );
    const before = await statusOf(host, runs);
    await host.runtime.execSync({
      containerId: runs,
      cmd: ["sh", "-c", "echo kept > /tmp/kept"],
      timeout: 60n,
    });
    first.kill("SIGKILL");
    await first.exited;
    await host.down();
    writeFileSync(join(host.options.root, "containers", ends, "rootfs/tmp/go"), "");
    await until("the exit file", () => existsSync(join(host.options.root, "exits", ends)));

    await host.up();
    const after = await statusOf(host, runs);
    expect([after.state, after.startedAt]).toEqual([
      ContainerState.CONTAINER_RUNNING,
      before.startedAt,
    ]);
    const kept = await host.runtime.execSync({
      containerId: runs,
      cmd: ["cat", "/tmp/kept"],
      timeout: 60n,
    });
    expect(text(kept.stdout)).toBe("kept\n");
    expect((await statusOf(host, ends)).exitCode).toBe(9);
    const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
    expect(status?.state).toBe(PodSandboxState.SANDBOX_READY);
    await host.runtime.stopContainer({ containerId: runs, timeout: 0n });
    expect((await statusOf(host, runs)).exitCode).toBe(137);
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  });

  test("a pod whose record a power cut has emptied is removed, with its links and its address", async () => {
    await using host = await new TestHost().up();
    await host.busybox();
    const pod = await runPod(host);
    await startContainer(host, pod, "sleep 1000");
    const links = await host.podLinks();
    expect(links.length).toBe(1);
    await host.down();
    const addresses = join(host.dir, "ipam", `kubun-${host.id}`);
    const taken = () => readdirSync(addresses).filter((name) => name.startsWith("10."));
    expect(taken().length).toBe(1);
    writeFileSync(join(host.options.root, "sandboxes", pod.id, "state.json"), "");
    await host.up();
    expect((await host.runtime.listPodSandbox({})).items).toEqual([]);
    expect((await host.runtime.listContainers({})).containers).toEqual([]);
    expect([taken(), await host.podLinks()]).toEqual([[], []]);
    const again = await runPod(host);
    expect((await host.runtime.podSandboxStatus({ podSandboxId: again.id })).status?.state).toBe(
      PodSandboxState.SANDBOX_READY,
    );
  });

  test("on kubun's own network, a start releases the IPs that no sandbox holds", async () => {
    await using host = new TestHost();
    const file = join(host.options.cniConfDir, "10-test.conflist");
    writeFileSync(file, JSON.stringify({ ...readJson<object>(file), name: NETWORK_NAME }));
    await host.up();
    await runPod(host);
    await host.down();
    const addresses = join(host.dir, "ipam", NETWORK_NAME);
    const taken = () => readdirSync(addresses).filter((name) => name.startsWith("10."));
    const [held] = taken();
    const leaked = held!.replace(/\d+$/, "200");
    writeFileSync(join(addresses, leaked), Buffer.alloc(70));
    await host.up();
    await eventually(() => expect(taken()).toEqual([held!]));
  });

  test("removeAll leaves the machine as it was, half-written files included", async () => {
    await using host = new TestHost();
    const marks = [host.id, host.dir];
    const before = await machineState(marks);
    const server = await serve(host);
    host.connect();
    await host.busybox();
    const pod = await runPod(host);
    await startContainer(host, pod, "sleep 1000");
    await startContainer(host, await runPod(host), "sleep 1000");
    // Compare by name, because other tests create and delete their own links meanwhile.
    const links = await host.podLinks();
    expect(links.length).toBe(2);
    server.kill("SIGKILL");
    await server.exited;
    await host.down();
    const [victim] = readdirSync(join(host.options.root, "sandboxes"));
    writeFileSync(join(host.options.root, "sandboxes", victim!, "state.json"), "{");
    mkdirSync(join(host.options.root, "containers", "f".repeat(64)));
    const network = join(host.dir, "ipam", `kubun-${host.id}`);
    const other = join(network, "10.199.0.250");
    writeFileSync(other, "a pod of another runtime on the same network\r\neth0");
    await removeAll(host.options);
    expect(readdirSync(network).filter((name) => name.startsWith("10."))).toEqual(["10.199.0.250"]);
    rmSync(other);
    await removeAll(host.options);
    const bridge = `link kb-${host.id}`;
    expect((await machineState([...marks, ...links])).filter((line) => line !== bridge)).toEqual(
      before,
    );
    expect(readdirSync(join(host.dir, "ipam"))).toEqual([]);
    await host.up();
    expect((await host.runtime.listPodSandbox({})).items).toEqual([]);
    expect((await host.images.listImages({})).images.length).toBe(2);
  });
});
