// kubun's side of the tasks: the commands of its manual.
import { join } from "node:path";
import { busyboxArchive } from "../../src/kubelet/testing/images.ts";
import { IMAGE } from "../../src/kubelet/testing/node.ts";
import { mustRun } from "../../src/platform/process.ts";
import { clusterPids } from "../cluster.ts";
import { type Cluster, type Side, scratchDirectory } from "./task.ts";

export class Kubun implements Side {
  readonly title = "kubun";
  readonly #program: string;

  /** @param program the executable */
  constructor(program: string) {
    this.#program = program;
  }

  async writeAssets(dir: string): Promise<void> {
    await mustRun([this.#program, "envtest", `--dir=${dir}`]);
  }

  async simulated(parts: AsyncDisposableStack, nodes: number): Promise<Cluster> {
    return clusterIn(await this.up(parts, ["--control-plane-only", `--simulated-nodes=${nodes}`]));
  }

  async withNode(parts: AsyncDisposableStack): Promise<Cluster> {
    const data = await this.up(parts, ["--runtime=embedded"]);
    const archive = join(scratchDirectory(parts), "busybox.tar");
    await Bun.write(archive, await busyboxArchive([IMAGE]));
    await mustRun([this.#program, "image", "import", `--data-dir=${data}`, archive]);
    return clusterIn(data);
  }

  /** Returns the data directory. */
  async up(
    parts: AsyncDisposableStack,
    flags: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const data = join(scratchDirectory(parts), "data");
    parts.defer(
      async () => void (await mustRun([this.#program, "down", "--purge", `--data-dir=${data}`])),
    );
    await mustRun([this.#program, "up", "--detach", "--port=0", `--data-dir=${data}`, ...flags], {
      env: { ...process.env, ...env },
    });
    return data;
  }
}

const clusterIn = (data: string): Cluster => ({
  kubeconfig: join(data, "admin.kubeconfig"),
  pids: clusterPids(data),
});
