// Runs pods with the CRI calls that a kubelet would make.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Cri, dial } from "../../src/kubelet/cri/client.ts";
import { IMAGE } from "../../src/kubelet/testing/node.ts";
import { ContainerState, NamespaceMode } from "../../src/rpc/gen/cri/runtime_pb.ts";

/** Runs until SIGTERM, which a plain `sleep` would ignore as PID 1. */
export const sleepUntilTerm = ["sh", "-c", "trap exit TERM; sleep 2147483647 & wait"];

export interface CriPod {
  sandbox: string;
  container: string;
}

export class CriPods implements AsyncDisposable {
  readonly #cri: Cri;
  readonly #logs: string;
  readonly #cgroupRoot: string;
  readonly #pods: CriPod[] = [];
  #count = 0;

  private constructor(cri: Cri, dir: string, cgroupRoot: string) {
    this.#cri = cri;
    this.#logs = join(dir, "bench-logs");
    this.#cgroupRoot = cgroupRoot;
  }

  static async connect(socket: string, dir: string, cgroupRoot: string): Promise<CriPods> {
    return new CriPods(await dial(socket), dir, cgroupRoot);
  }

  /** Resolves when the pod has an address and its container runs. */
  async start(command: readonly string[] = sleepUntilTerm): Promise<CriPod> {
    const { runtime } = this.#cri;
    const name = `cri-${this.#count++}`;
    const logDirectory = join(this.#logs, name);
    mkdirSync(logDirectory, { recursive: true });
    const namespaceOptions = { pid: NamespaceMode.CONTAINER };
    const sandboxConfig = {
      metadata: { name, namespace: "default", uid: name, attempt: 0 },
      hostname: name,
      logDirectory,
      linux: { cgroupParent: `${this.#cgroupRoot}/${name}`, securityContext: { namespaceOptions } },
    };
    const { podSandboxId } = await runtime.runPodSandbox({ config: sandboxConfig });
    const { status } = await runtime.podSandboxStatus({ podSandboxId });
    if (!status?.network?.ip) throw new Error(`${name} has no address`);
    const config = {
      metadata: { name: "c", attempt: 0 },
      image: { image: IMAGE },
      command: [...command],
      logPath: "0.log",
      linux: { securityContext: { namespaceOptions } },
    };
    const { containerId } = await runtime.createContainer({ podSandboxId, config, sandboxConfig });
    await runtime.startContainer({ containerId });
    const pod = { sandbox: podSandboxId, container: containerId };
    this.#pods.push(pod);
    return pod;
  }

  async remove(pod: CriPod): Promise<void> {
    const { runtime } = this.#cri;
    await runtime.stopContainer({ containerId: pod.container, timeout: 0n });
    await runtime.removeContainer({ containerId: pod.container });
    await runtime.stopPodSandbox({ podSandboxId: pod.sandbox });
    await runtime.removePodSandbox({ podSandboxId: pod.sandbox });
    this.#pods.splice(this.#pods.indexOf(pod), 1);
  }

  async exec({ container }: CriPod): Promise<void> {
    const { exitCode } = await this.#cri.runtime.execSync({
      containerId: container,
      cmd: ["true"],
      timeout: 60n,
    });
    if (exitCode !== 0) throw new Error(`exec ended with ${exitCode}`);
  }

  /** Seconds that a container took from its start to its end. */
  async lifetime({ container }: CriPod): Promise<number> {
    for (;;) {
      const { status } = await this.#cri.runtime.containerStatus({ containerId: container });
      if (status?.state === ContainerState.CONTAINER_EXITED) {
        if (status.exitCode !== 0)
          throw new Error(`the container ended with ${status.exitCode}: ${status.message}`);
        return Number(status.finishedAt - status.startedAt) / 1e9;
      }
      await Bun.sleep(20);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#pods].map((pod) => this.remove(pod)));
    await this.#cri.close();
  }
}
