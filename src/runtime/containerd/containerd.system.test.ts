// Starts, uses, adopts and removes Debian's containerd.

import { expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type InProcessCniPlugin, writeCniConfig } from "../../network/cni.ts";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { run } from "../../platform/process.ts";
import { ContainerState } from "../../rpc/gen/cri/runtime_pb.ts";
import { executable } from "../../testing/executable.ts";
import { containers, lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";
import { machineState, TestHost } from "../testing/host.ts";
import { logOf, runPod, startContainer, waitForExit } from "../testing/pods.ts";
import { MockRegistry } from "../testing/registry.ts";
import { Containerd } from "./mod.ts";
import { cniShimDir } from "./programs.ts";

test.skipIf(lacks(...containers, "containerd"))(
  "a private containerd runs kubun.dev/bun, is found again, and leaves nothing behind",
  async () => {
    await using host = new TestHost();
    const dir = mkdtempSync(join(tmpdir(), `kubun-containerd é,:\\%20#'"$*-`));
    const options = {
      ...host.options,
      root: join(dir, "root"),
      state: join("/run/kubun", host.id, "containerd"),
      socket: host.options.socketPath,
    };
    const marks = [host.id, host.dir, dir];
    const before = await machineState(marks);
    const links: string[] = [];
    try {
      const first = new Containerd(options);
      await first.start();
      host.connect();
      const { runtimeName } = await host.runtime.version({});
      expect(runtimeName).toBe("containerd");
      const pod = await runPod(
        host,
        { linux: { cgroupParent: `/kubun-${host.id}/pod` } } as never,
        "bun",
      );
      // Compare by name, because other tests create and delete their own links meanwhile.
      links.push(...(await host.podLinks()));
      expect(links.length).toBe(1);
      const app = join(host.dir, "app");
      mkdirSync(app);
      writeFileSync(join(app, "main.ts"), "console.log(Bun.version, process.argv[2] as string);");
      const mounts = [{ containerPath: "/app", hostPath: app, readonly: true }];
      const image = { image: "kubun.dev/bun" };
      const id = await startContainer(host, pod, "", {
        image,
        command: [],
        args: ["/app/main.ts", "x"],
        mounts,
      } as never);
      expect((await waitForExit(host, id)).exitCode).toBe(0);
      expect(await logOf(host, id)).toBe(`${Bun.version} x`);

      const pid = (await run(["cat", join(options.state, "containerd.pid")])).stdout;
      await first.stop();
      const over = Promise.withResolvers<string>();
      const again = new Containerd(options, over.resolve);
      await again.start();
      expect((await run(["cat", join(options.state, "containerd.pid")])).stdout).toBe(pid);
      expect(again.notReady()).toBeUndefined();

      const short = await startContainer(host, pod, "", {
        image,
        command: [],
        args: ["-e", "0"],
        metadata: { name: "short" },
      } as never);
      expect(await over.promise).toBe(short);

      process.kill(Number(pid), "SIGKILL");
      const hasNewPid = async () =>
        (await run(["cat", join(options.state, "containerd.pid")])).stdout !== pid;
      await until(
        "containerd to restart",
        async () => (await hasNewPid()) && again.notReady() === undefined,
      );
      expect(
        (await host.images.imageStatus({ image }, { waitForReady: true })).image,
      ).toBeDefined();

      const longRunning = {
        image,
        command: [],
        args: ["-e", "setInterval(() => {}, 1e6)"],
        metadata: { name: "lasting" },
      } as never;
      const containerId = await startContainer(host, pod, "", longRunning);
      await again.stop();
      const binDir = `${options.cniBinDirs[0]}/.`;
      const upgraded = new Containerd({ ...options, cniBinDirs: [binDir] });
      await upgraded.start();
      expect((await run(["cat", join(options.root, "config.toml")])).stdout).toContain(
        `bin_dir = ${JSON.stringify(binDir)}`,
      );
      const { status } = await host.runtime.containerStatus(
        { containerId },
        { waitForReady: true },
      );
      expect(status?.state).toBe(ContainerState.CONTAINER_RUNNING);
      await upgraded.stop();
    } finally {
      await host.down();
      await Containerd.removeAll(options);
      await Containerd.removeAll(options);
      await removeCgroup(`/kubun-${host.id}`);
      rmSync(dir, { recursive: true, force: true });
    }
    expect(
      (await machineState([...marks, ...links])).filter((line) => line !== `link kb-${host.id}`),
    ).toEqual(before);
  },
);

test.skipIf(lacks(...containers, "containerd"))(
  "containerd pulls through the mirrors that either directory of hosts.toml files names",
  async () => {
    await using host = new TestHost();
    using registry = new MockRegistry();
    const { digest, mediaType } = await registry.putImage("app", "1");
    // containerd takes a manifest's type from this header.
    const headers = { "content-type": mediaType!, "docker-content-digest": digest };
    registry.intercept = ({ kind }) =>
      kind === "manifests"
        ? new Response(new Uint8Array(registry.content.get(digest)!), { headers })
        : undefined;
    const options = {
      ...host.options,
      root: join(host.dir, "root"),
      state: join("/run/kubun", host.id, "containerd"),
      socket: host.options.socketPath,
      registryConfigDirs: ["first", "second"].map((name) => join("/run/kubun", host.id, name)),
    };
    await using cleanUp = new AsyncDisposableStack();
    cleanUp.defer(() => Containerd.removeAll(options));
    const containerd = cleanUp.adopt(new Containerd(options), (it) => it.stop());
    await containerd.start();
    host.connect();
    for (const [i, dir] of options.registryConfigDirs.entries()) {
      const domain = `127.0.0.${i + 2}:1`;
      mkdirSync(join(dir, domain), { recursive: true });
      writeFileSync(join(dir, domain, "hosts.toml"), `[host."${registry.origin}"]\n`);
      await host.images.pullImage({ image: { image: `${domain}/app:1` } });
      expect(registry.takeLog()).toContain("HEAD manifests");
    }
  },
);

test.skipIf(lacks(...containers, "containerd"))(
  "containerd calls this process's plugins, and can still disconnect pods without it",
  async () => {
    await using host = new TestHost();
    const calls: string[] = [];
    const own: InProcessCniPlugin = async ({ command, netns, args }) => {
      calls.push(`${command} ${args.K8S_POD_NAME}`);
      const interfaces = [{ name: "eth0", mac: "02:00:00:00:00:01", sandbox: netns }];
      return command === "ADD"
        ? { cniVersion: "1.0.0", interfaces, ips: [{ address: "10.1.2.3/32", interface: 0 }] }
        : undefined;
    };
    const dir = join("/run/kubun", host.id, "cni");
    const options = {
      root: join(host.dir, "root"),
      state: join("/run/kubun", host.id, "containerd"),
      socket: host.options.socketPath,
      cniConfDir: host.options.cniConfDir,
      cniBinDirs: [cniShimDir(dir), "/usr/lib/cni"],
      inProcessPlugins: {
        dir,
        executable: join(host.dir, "cni-shim"),
        programs: new Map([["own", own]]),
        command: (socket: string) => [executable, "calico", "cni", `--socket=${socket}`],
      },
    };
    writeCniConfig(options.cniConfDir, [{ type: "own" }]);
    rmSync(join(options.cniConfDir, "10-test.conflist"));
    try {
      const containerd = new Containerd(options);
      await containerd.start();
      host.connect();
      const pod = await runPod(
        host,
        { linux: { cgroupParent: `/kubun-${host.id}/pod` } } as never,
        "bun",
      );
      const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
      expect(status?.network?.ip).toBe("10.1.2.3");
      expect(calls).toEqual([`ADD ${pod.config.metadata!.name}`]);
      await containerd.stop();
      await host.runtime.stopPodSandbox({ podSandboxId: pod.id });
    } finally {
      await host.down();
      await Containerd.removeAll(options);
      await removeCgroup(`/kubun-${host.id}`);
      rmSync(dir, { recursive: true, force: true });
    }
  },
);

test.skipIf(lacks(...containers, "containerd"))(
  "a pod on a bridge adds no address to the machine, and its IP is released without this process",
  async () => {
    await using host = new TestHost();
    const dir = join("/run/kubun", host.id, "cni");
    const options = {
      root: join(host.dir, "root"),
      state: join("/run/kubun", host.id, "containerd"),
      socket: host.options.socketPath,
      cniConfDir: host.options.cniConfDir,
      cniBinDirs: [cniShimDir(dir), "/usr/lib/cni"],
      inProcessPlugins: {
        dir,
        executable: join(host.dir, "cni-shim"),
        programs: new Map(),
        command: (socket: string) => [executable, "calico", "cni", `--socket=${socket}`],
      },
    };
    const linux = { cgroupParent: `/kubun-${host.id}/pod` };
    try {
      const containerd = new Containerd(options);
      await containerd.start();
      host.connect();
      const pod = await runPod(host, { linux } as never, "bun");
      const [link] = await host.podLinks();
      expect(readFileSync(`/proc/sys/net/ipv6/conf/${link}/disable_ipv6`, "utf8")).toBe("1\n");

      const { status } = await host.runtime.podSandboxStatus({ podSandboxId: pod.id });
      const lease = join(host.dir, "ipam", `kubun-${host.id}`, status!.network!.ip);
      expect(existsSync(lease)).toBe(true);
      await containerd.stop();
      await host.runtime.stopPodSandbox({ podSandboxId: pod.id });
      expect(existsSync(lease)).toBe(false);

      // The machine's plugin does what the in-process one cannot.
      await runPod(host, { linux } as never, "bun");
      expect(await host.podLinks()).toHaveLength(1);
    } finally {
      await host.down();
      await Containerd.removeAll(options);
      await removeCgroup(`/kubun-${host.id}`);
      rmSync(dir, { recursive: true, force: true });
    }
  },
);
