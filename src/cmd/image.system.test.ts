// `kubun image` as a user runs it, against a running embedded runtime, one
// that is down, and containerd.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeCgroup } from "../platform/linux/cgroup.ts";
import { run } from "../platform/process.ts";
import { TestHost } from "../runtime/testing/host.ts";
import { ended, logOf, runPod, startContainer } from "../runtime/testing/pods.ts";
import { containers, lacks } from "../testing/needs.ts";
import { until } from "../testing/until.ts";

const main = join(import.meta.dir, "../main.ts");
const kubun = (...args: string[]) => run([process.execPath, main, "image", ...args]);

/** A data folder as `up` leaves it. */
function dataDir(at: string, host: TestHost, runtime: string, endpoint = host.options.socketPath): string {
  mkdirSync(at, { recursive: true });
  const file = {
    format: 1,
    id: host.id,
    podCidr: "10.244.0.0/16",
    serviceCidr: "10.96.0.0/16",
    clusterDomain: "cluster.local",
    createdAt: "2026-01-01T00:00:00Z",
    runDir: `/run/kubun/${host.id}`,
    runtime,
    runtimeEndpoint: endpoint,
  };
  writeFileSync(join(at, "cluster.json"), JSON.stringify(file));
  return at;
}

/** Builds an image three times under one name, runs a container of the first build, and prunes before and after removing it. */
async function expectPruning(host: TestHost, data: string, podConfig?: never): Promise<void> {
  const list = async () => JSON.parse((await kubun("--data-dir", data, "ls", "-o", "json")).stdout) as { id: string; names: string[] }[];
  const root = mkdtempSync(join(data, "root-"));
  copyFileSync(Bun.which("busybox")!, join(root, "true"));
  const built: string[] = [];
  const build = async (version: string) => {
    writeFileSync(join(root, "version"), version);
    await kubun("build", root, "-t", "pruned:1", "--data-dir", data);
    await until("the new image", async () => {
      const { image } = await host.images.imageStatus({ image: { image: "pruned:1" } });
      return image !== undefined && !built.includes(image.id) && built.push(image.id);
    });
  };
  await build("used");
  const pod = await runPod(host, podConfig);
  await ended(host, await startContainer(host, pod, "", { image: { image: "pruned:1" }, command: ["/true"] } as never));
  await build("unused");
  await build("current");
  // The output is not compared: containerd may have collected the second build by itself.
  await kubun("prune", "--data-dir", data);
  const { images } = await host.images.listImages({});
  expect(built.map((id) => images.some((image) => image.id === id))).toEqual([true, false, true]);
  await host.runtime.stopPodSandbox({ podSandboxId: pod.id });
  await host.runtime.removePodSandbox({ podSandboxId: pod.id });
  expect((await kubun("prune", "--data-dir", data)).stdout).toBe(`${built[0]}\n`);
  expect((await list()).filter(({ id }) => built.includes(id))).toMatchObject([{ names: ["docker.io/library/pruned:1"] }]);
}

describe.skipIf(lacks(...containers))("kubun image", () => {
  let host: TestHost;
  let dir: string;
  let app: string;
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "kubun-image-"));
    app = join(dir, "app");
    mkdirSync(app);
    writeFileSync(join(app, "main.ts"), "console.log('built', process.env.WHO);");
    writeFileSync(join(app, "Dockerfile"), 'FROM kubun.dev/bun\nENV WHO=me\nWORKDIR /srv\nCOPY main.ts .\nCMD ["main.ts"]\n');
    host = await new TestHost().up();
  });
  afterAll(async () => {
    await host?.[Symbol.asyncDispose]();
    rmSync(dir, { recursive: true, force: true });
  });

  test("builds on kubun.dev/bun into the running runtime, lists, and removes", async () => {
    const data = dataDir(join(dir, "data"), host, "embedded");
    const built = await kubun("build", app, "-t", "app:1", "--data-dir", data);
    expect([built.stdout, built.stderr, built.code]).toEqual(["docker.io/library/app:1\n", "", 0]);
    const pod = await runPod(host);
    const id = await startContainer(host, pod, "", { image: { image: "app:1" }, command: [] } as never);
    await ended(host, id);
    expect(await logOf(host, id)).toBe("built me");
    await host.runtime.removePodSandbox({ podSandboxId: pod.id });
    const listed = await kubun("list", "--data-dir", data);
    expect(listed.stdout).toMatch(/^docker.io\/library\/app:1 +[0-9a-f]{12} +10\d\.\d MiB$/m);
    expect(listed.stdout).toContain("kubun.dev/bun:latest");
    const removed = await kubun("rm", "app:1", "absent:1", "--data-dir", data);
    expect([removed.stdout, removed.stderr, removed.code]).toEqual(["app:1\n", "kubun: absent:1: no such image\n", 1]);
    expect((await kubun("rm", "kubun.dev/bun", "--data-dir", data)).stderr).toContain("is part of kubun");
  });

  test("prunes untagged images that no container uses", () => expectPruning(host, dataDir(join(dir, "data"), host, "embedded")));

  test("an archive written by build is imported under another name", async () => {
    const data = dataDir(join(dir, "data"), host, "embedded");
    const root = join(dir, "rootfs");
    mkdirSync(join(root, "etc"), { recursive: true });
    writeFileSync(join(root, "etc/x"), "x");
    const file = join(dir, "out.tar.gz");
    expect((await kubun("build", root, "-t", "x:1", "-o", file)).code).toBe(0);
    const imported = await kubun("import", file, "-t", "test.local/y:2", "--data-dir", data);
    expect(imported.stdout).toBe("test.local/y:2\n");
    const json = JSON.parse((await kubun("list", "-o", "json", "--data-dir", data)).stdout) as { names: string[] }[];
    expect(json.some((i) => i.names.includes("test.local/y:2"))).toBe(true);
  });

  test("works on the store itself while the cluster is down", async () => {
    const data = dataDir(join(dir, "down"), host, "embedded", "/run/kubun/none.sock");
    const root = join(dir, "rootfs2");
    mkdirSync(root);
    writeFileSync(join(root, "f"), "f");
    expect((await kubun("build", root, "-t", "z:1", "--data-dir", data)).stdout).toBe("docker.io/library/z:1\n");
    expect((await kubun("list", "--data-dir", data)).stdout).toContain("docker.io/library/z:1");
    writeFileSync(join(root, "f"), "g");
    await kubun("build", root, "-t", "z:1", "--data-dir", data);
    expect((await kubun("prune", "--data-dir", data)).stdout).toMatch(/^sha256:\w{64}\n$/);
    expect((await kubun("rm", "z:1", "--data-dir", data)).code).toBe(0);
  });

  test.each([
    [["build"], "expected the directory to build"],
    [["build", "."], "needs a name for the image: -t NAME"],
    [["build", ".", "-t", "Bad Name"], 'invalid value "Bad Name" for flag --tag'],
    [["import", "/no/such/file"], "/no/such/file: no such file"],
    [["fly"], 'unknown command "image fly"'],
    [["list", "--data-dir", "/no/such/dir"], "no cluster in /no/such/dir"],
  ])("%j ends with code 2 and says why", async (args, message) => {
    const { code, stderr } = await kubun(...args);
    expect(stderr).toContain(message);
    expect(code).toBe(2);
  });

  test.skipIf(lacks("containerd"))(
    "builds on kubun.dev/bun into containerd",
    async () => {
      const { Containerd } = await import("../runtime/containerd/mod.ts");
      await using other = new TestHost();
      const options = {
        ...other.options,
        root: join(other.dir, "containerd"),
        state: `/run/kubun/${other.id}/containerd`,
        socket: other.options.socketPath,
      };
      const data = dataDir(join(dir, "containerd"), other, "containerd");
      const containerd = new Containerd(options);
      try {
        await containerd.start();
        const built = await kubun("build", app, "-t", "app:1", "--data-dir", data);
        expect([built.stdout, built.stderr]).toEqual(["docker.io/library/app:1\n", ""]);
        other.connect();
        const pod = await runPod(other, { linux: { cgroupParent: `/kubun-${other.id}/pod` } } as never);
        const id = await startContainer(other, pod, "", { image: { image: "app:1" }, command: [] } as never);
        await ended(other, id);
        expect(await logOf(other, id)).toBe("built me");
        expect((await kubun("rm", "app:1", "--data-dir", data)).code).toBe(0);
        await expectPruning(other, data, {
          metadata: { name: "pruned", namespace: "default", uid: "pruned" },
          linux: { cgroupParent: `/kubun-${other.id}/pod` },
        } as never);
      } finally {
        await other.down();
        // Stopped first: whoever keeps it would start it again.
        await containerd.stop();
        await Containerd.removeAll(options);
        await removeCgroup(`/kubun-${other.id}`);
      }
    },
    180_000,
  );
});
