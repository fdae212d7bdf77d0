// Supervises `kubun balancer`, the load balancer for several API servers.
import { join } from "node:path";
import { readJson } from "../../platform/files.ts";
import { freePort } from "../machine/choose-port.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { ProcessGroup } from "../processes/process-group.ts";
import type { Backend } from "./balancer.ts";
import { explainPortInUse } from "./single.ts";
import type { ControlPlaneStartOptions } from "./start.ts";

/** The process's settings. */
export interface BalancerFile {
  listen: { host: string; port: number };
  otherHosts?: string[];
  backends: Backend[];
}

export const balancerFile = (cluster: Pick<ClusterFile, "runDir">) =>
  join(cluster.runDir, "balancer.json");
export const balancerRunDir = (cluster: Pick<ClusterFile, "runDir">) => join(cluster.runDir, "b");

export class BalancerProcess {
  readonly #takesAnyPort: boolean;
  readonly #listen: readonly string[];
  readonly #hosts: readonly { name: string; host: string }[];
  readonly group: ProcessGroup;
  #port: number;

  constructor(
    { dir, cluster, verbosity }: ControlPlaneStartOptions,
    hosts: readonly { name: string; host: string }[],
    listen: readonly string[],
  ) {
    this.#listen = listen;
    this.#takesAnyPort = !cluster.port;
    this.#hosts = hosts;
    // Without a fixed port, reuse the one that clients already know.
    this.#port = cluster.port || (readJson<BalancerFile>(balancerFile(cluster))?.listen.port ?? 0);
    this.group = new ProcessGroup({
      dir,
      command: "balancer",
      indexes: [0],
      name: () => "",
      commandPrefix: () => [],
      runDir: () => balancerRunDir(cluster),
      logFile: () => "log/balancer.log",
      verbosity,
      settings: () => ({ file: balancerFile(cluster), content: this.#file() }),
    });
  }

  get port(): number {
    return this.#port;
  }

  get address(): string {
    return `https://127.0.0.1:${this.#port}`;
  }

  #file(): BalancerFile {
    const [host = "127.0.0.1", ...otherHosts] = this.#listen;
    const port = this.#port;
    return {
      listen: { host, port },
      otherHosts,
      backends: this.#hosts.map(({ name, host }) => ({ name, host, port })),
    };
  }

  /**
   * Adopts a running process, or picks the port for a new one. Throws UsageError if a fixed port is
   * in use.
   */
  async adoptOrChoosePort(): Promise<void> {
    if (this.#port !== 0 && (await this.group.adopt(0))) return;
    const { host } = this.#file().listen;
    this.#port = await freePort(host, this.#port).catch((error: unknown) => {
      if (!this.#takesAnyPort || (error as NodeJS.ErrnoException).code !== "EADDRINUSE")
        throw explainPortInUse(error, this.#port);
      return freePort(host, 0);
    });
  }
}
