// A store on the lab's switch, where flannels of all its hosts have their leases.
import { join } from "node:path";
import { program } from "../cluster.ts";
import { Daemon } from "./daemon.ts";
import type { Lab } from "./hosts.ts";

/** Debian's etcd, or ours. */
export type StoreKind = "etcd" | "kubun";

export class LabStore {
  readonly #lab: Lab;
  readonly #command: readonly string[];
  readonly endpoint: string;
  #daemon: Daemon | undefined;

  constructor(lab: Lab, kind: StoreKind) {
    this.#lab = lab;
    this.endpoint = `http://${lab.address}:2379`;
    const peer = "http://127.0.0.1:2380";
    this.#command = [
      ...(kind === "etcd" ? ["etcd", "--logger=zap", "--log-level=error"] : [...program, "store"]),
      ...[
        `--data-dir=${join(lab.dir, "store")}`,
        "--heartbeat-interval=20",
        "--election-timeout=200",
      ],
      ...[`--listen-client-urls=${this.endpoint}`, `--advertise-client-urls=${this.endpoint}`],
      ...[
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=default=${peer}`,
      ],
    ];
  }

  /** Resolves when it answers. Its data are those from before. */
  async start(): Promise<void> {
    this.#daemon = new Daemon(
      "store",
      this.#lab.machine.inside(this.#command),
      join(this.#lab.dir, "store.log"),
    );
    this.#lab.daemons.push(this.#daemon);
    await this.#daemon.until("an answer", async () => (await this.#ctl(["get", "x"])).code === 0);
  }

  async kill(): Promise<void> {
    await this.#daemon!.end("SIGKILL");
  }

  #ctl(args: readonly string[]) {
    return this.#lab.machine.run(["etcdctl", `--endpoints=${this.endpoint}`, ...args], {
      env: { ETCDCTL_API: "3" },
    });
  }

  /** Runs etcdctl; returns what it printed. */
  async ctl(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#ctl(args);
    if (code !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${stderr}`);
    return stdout.trim();
  }

  async configure(config: unknown): Promise<void> {
    await this.ctl("put", "/coreos.com/network/config", JSON.stringify(config));
  }

  /** The leases: what each subnet's key holds. */
  async leases(): Promise<Record<string, Record<string, unknown>>> {
    const prefix = "/coreos.com/network/subnets/";
    const lines = (await this.ctl("get", "--prefix", prefix)).split("\n");
    const leases: Record<string, Record<string, unknown>> = {};
    for (let i = 0; i + 1 < lines.length; i += 2)
      leases[lines[i]!.slice(prefix.length)] = JSON.parse(lines[i + 1]!);
    return leases;
  }

  /** Ends a lease, as its 24 hours do. */
  async expire(subnet: string): Promise<void> {
    const answer = await this.ctl("get", `/coreos.com/network/subnets/${subnet}`, "-w", "json");
    // Ids are beyond the numbers of JavaScript.
    const [, id] = /"lease":(\d+)/.exec(answer) ?? [];
    await this.ctl("lease", "revoke", BigInt(id!).toString(16));
  }
}
