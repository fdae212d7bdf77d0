// Keeps a node's pool of API servers in step with the cluster, and on disk for a start while some of them are down.
import type * as core from "../../../api/gen/core/v1.ts";
import { ServerPool } from "../../../client/failover.ts";
import type { Informer } from "../../../client/informer.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { readJson, writeDurable } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";
import { recordsIn, recordsInformer } from "./records.ts";

const log = logger("failover");

export const SERVERS_FILE = "servers.json";

interface Stored {
  /** Those of the control plane machines, when they were last seen. */
  members: string[];
  /** The URL that the machine joined by, such as a DNS name. Dropped once it turns out to be that of a member, which may leave. */
  seed?: string | undefined;
}

const serversOf = ({ seed, members }: Stored): string[] => (seed === undefined ? members : [seed, ...members]);

/** The API servers of the control plane machines, as last seen. */
export const storedServers = (file: string): string[] => readJson<Stored>(file)?.members ?? [];

export class ServerList {
  readonly name = "API server list";
  readonly pool: ServerPool;
  readonly #file: string;
  readonly #local: string[];
  #stored: Stored;
  #informer: Informer<core.ConfigMap> | undefined;

  /**
   * @param seed is used until the cluster's own list is known
   * @param local the API server of this machine, which is tried first
   */
  constructor(file: string, { seed, local }: { seed?: string; local?: string }) {
    this.#file = file;
    this.#local = local === undefined ? [] : [local];
    this.#stored = readJson<Stored>(file) ?? { members: [], seed };
    this.pool = new ServerPool({ servers: [...this.#local, ...serversOf(this.#stored)] });
  }

  /** Follows the cluster's list from now on. */
  follow(api: ApiTransport): void {
    const learn = (configMap: core.ConfigMap) => this.#learn(Array.from(recordsIn(configMap).values(), ({ server }) => server));
    this.#informer = recordsInformer(api);
    this.#informer.on({ add: learn, update: (_, configMap) => learn(configMap) });
    this.#informer.start();
  }

  async stop(): Promise<void> {
    await this.#informer?.stop();
    this.pool[Symbol.dispose]();
  }

  #learn(members: string[]): void {
    const { seed, members: known } = this.#stored;
    if (members.length === 0 || members.join() === known.join()) return;
    this.#stored = { members, seed: members.some((member) => member === seed) ? undefined : seed };
    this.pool.setServers([...this.#local, ...serversOf(this.#stored)]);
    try {
      writeDurable(this.#file, `${JSON.stringify(this.#stored)}\n`);
    } catch (error) {
      log.error("Failed to save the list of API servers", error, { file: this.#file });
    }
  }
}
