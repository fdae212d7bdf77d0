// Creates generated containers in the embedded runtime and in containerd, and compares their OCI
// specs, with the default seccomp profile. Needs containerd 2.4 or later, with its shim, on PATH.
//
// @long
// @reads src/runtime/oci/ src/runtime/container/prepare.ts
import { expect, test } from "bun:test";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { startContainerd } from "../../../src/kubelet/testing/containerd.ts";
import { detachAllUnder } from "../../../src/platform/linux/mount.ts";
import { mustRun, run } from "../../../src/platform/process.ts";
import { connect, createClient } from "../../../src/rpc/client.ts";
import { RuntimeService } from "../../../src/rpc/gen/cri/runtime_pb.ts";
import type { Client } from "../../../src/rpc/model/types.ts";
import { busyboxLayer, dockerArchive } from "../../../src/runtime/testing/archives.ts";
import { TestHost } from "../../../src/runtime/testing/host.ts";
import { type ContainerInit, type PodInit, podConfig } from "../../../src/runtime/testing/pods.ts";
import { containerdContainers, containers, lacks } from "../../../src/testing/needs.ts";
import { type Difference, Findings } from "../findings.ts";
import { accepted } from "./accepted.ts";
import { cases, imageDefaults } from "./generate.ts";
import { type Observation, observe } from "./observe.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 150);
const IMAGES = 24;

async function isCurrent(): Promise<boolean> {
  if (!Bun.which("containerd")) return false;
  const [version = "0.0"] = /\d+\.\d+/.exec((await run(["containerd", "--version"])).stdout) ?? [];
  return Bun.semver.order(`${version}.0`, "2.4.0") >= 0;
}

async function create(
  runtime: Client<typeof RuntimeService>,
  sandboxConfig: PodInit,
  container: Partial<ContainerInit>,
  volumes: string,
): Promise<Observation> {
  const { podSandboxId } = await runtime.runPodSandbox({ config: sandboxConfig });
  const config = { metadata: { name: "app" }, ...container } as ContainerInit;
  try {
    const created = await runtime
      .createContainer({ podSandboxId, sandboxConfig, config })
      .catch((error: Error) => error);
    if (created instanceof Error) return { refused: created.message };
    const { info } = await runtime.containerStatus({ ...created, verbose: true } as never);
    return observe(JSON.parse(info.info!).runtimeSpec, volumes);
  } finally {
    await runtime.stopPodSandbox({ podSandboxId });
    await runtime.removePodSandbox({ podSandboxId });
  }
}

function differences(ours: Observation, upstream: Observation): Difference[] {
  if (ours.refused && upstream.refused) return [];
  const paths =
    ours.refused || upstream.refused ? ["refused"] : Object.keys({ ...ours, ...upstream });
  return paths
    .map((path) => ({ path, ours: ours[path], upstream: upstream[path] }))
    .filter((pair) => !Bun.deepEquals(pair.ours, pair.upstream))
    .filter((pair) => !accepted.some((row) => row.accepts?.some((accepts) => accepts(pair))));
}

test.skipIf(lacks(...containers, ...containerdContainers, ["containerd 2.4", await isCurrent()]))(
  "a container gets the OCI spec that containerd gives it",
  async () => {
    using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-volumes-"));
    await using stack = new AsyncDisposableStack();
    await mustRun(["mount", "--make-shared", "-t", "tmpfs", "volumes", dir.path]);
    stack.defer(() => void detachAllUnder(dir.path));
    const host = await stack.use(new TestHost()).up();
    const containerd = stack.use(await startContainerd({ hostPorts: false }));
    const channel = stack.adopt(connect({ unix: containerd.socket }), (open) => open.close());
    const upstream = createClient(RuntimeService, channel);

    const layer = (await busyboxLayer())!;
    const images = new Map(
      Array.from(await fc.sample(imageDefaults, { numRuns: IMAGES }), (defaults, i) => [
        `test.local/app:${i}`,
        defaults,
      ]),
    );
    for (const [name, defaults] of images) {
      const path = join(dir.path, "image.tar");
      writeFileSync(path, await dockerArchive(name, [layer], defaults));
      await host.imports.import({ path });
      await mustRun(["ctr", "-a", containerd.socket, "-n", "k8s.io", "images", "import", path]);
    }

    const findings = new Findings();
    let refused = 0;
    const generated = await fc.sample(cases(dir.path, [...images.keys()]), { numRuns: CASES });
    for (const [i, { pod, container }] of generated.entries()) {
      const config = podConfig(host, pod);
      const ours = await create(host.runtime, config, container, dir.path);
      const linux = { ...config.linux, cgroupParent: containerd.cgroupRoot };
      const theirs = await create(upstream, { ...config, linux } as PodInit, container, dir.path);
      if (theirs.refused) refused++;
      const input = fc.stringify([images.get(container.image!.image!), container]);
      findings.add(`case ${i}`, input, differences(ours, theirs));
    }
    expect(findings.summary()).toEqual([]);
    expect(refused).toBeLessThan(CASES / 3);
  },
  30 * 60_000,
);
