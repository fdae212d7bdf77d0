// Records who owns each port of this machine: a component, or a cluster's NodePort, hostPort or
// external IP. The latter are DNAT rules and not sockets, so the kernel refuses no second owner.
//
// Claims are files in the cluster's run directory. Like the rules, they outlive a crash
// and are gone after `kubun down` or a reboot.
import { existsSync, mkdirSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { dirname, join } from "node:path";
import { readJson, readText, writeAtomic } from "../../platform/files.ts";
import { describeClaim, type Listener, overlap, type PortClaim } from "../model/ports.ts";

/** Begins the name of a file with listeners. */
const LISTENERS = "listeners-";

let ownAddresses: Set<string> | undefined;

/** Listing the interfaces is slow on a node with many pods, so one turn of the event loop shares it. */
export function isLocal(address: string): boolean {
  if (!ownAddresses) setImmediate(() => (ownAddresses = undefined));
  ownAddresses ??= new Set(
    Object.values(networkInterfaces()).flatMap((list = []) => list.map((a) => a.address)),
  );
  return address.startsWith("127.") || ownAddresses.has(address);
}

/**
 * Lists a directory. Returns no entries if it is missing, because `kubun down` may have just
 * removed it.
 */
function entries(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "")) return [];
    throw error;
  }
}

export class PortClaims {
  readonly #clusterId: string;
  readonly #root: string;

  /** @param root holds the run directory of each cluster, named by its ID */
  constructor(clusterId: string, root = "/run/kubun") {
    this.#clusterId = clusterId;
    this.#root = root;
  }

  /**
   * Replaces a holder's claims with those of `desired` that nobody else has. Outside
   * of a cluster of `kubun up` there is no run directory, and everything is granted.
   *
   * @returns the refused claims, each with a description of the port's owner
   */
  claim(holder: string, desired: readonly PortClaim[]): Map<PortClaim, string> {
    const refused = new Map<PortClaim, string>();
    if (desired.length === 0) rmSync(this.#fileOf(holder), { force: true });
    if (desired.length === 0 || !existsSync(join(this.#root, this.#clusterId))) return refused;
    const alreadyClaimed = new Set(readJson<PortClaim[]>(this.#fileOf(holder))?.map(describeClaim));
    const refuseTaken = (): void => {
      const taken = Map.groupBy(
        this.#claimsOfOthers(),
        ({ protocol, port }) => `${port}/${protocol}`,
      );
      for (const claim of desired) {
        const other = taken
          .get(`${claim.port}/${claim.protocol}`)
          ?.filter(({ isSocket }) => isSocket || !alreadyClaimed.has(describeClaim(claim)))
          .find((each) => overlap(each, claim, isLocal));
        if (other) refused.set(claim, other.owner);
      }
    };
    const write = (): void =>
      writeAtomic(
        this.#fileOf(holder),
        JSON.stringify(desired.filter((claim) => !refused.has(claim))),
      );
    mkdirSync(this.#dirOf(this.#clusterId), { recursive: true });
    refuseTaken();
    write();
    // Check again after writing, instead of locking: if two clusters claim a port concurrently, at
    // least one sees the other's claim.
    const refusedBefore = refused.size;
    refuseTaken();
    if (refused.size > refusedBefore) write();
    return refused;
  }

  /** Removes the claims and the sockets of a holder. */
  release(holder: string): void {
    for (const name of [holder, LISTENERS + holder]) rmSync(this.#fileOf(name), { force: true });
  }

  /** Replaces the sockets of a holder, such as "kubelet". The kernel has decided that they are its. */
  listen(holder: string, listeners: readonly Listener[]): void {
    const file = this.#fileOf(LISTENERS + holder);
    if (listeners.length === 0) return rmSync(file, { force: true });
    const text = JSON.stringify(listeners);
    if (readText(file) === text || !existsSync(join(this.#root, this.#clusterId))) return;
    mkdirSync(dirname(file), { recursive: true });
    writeAtomic(file, text);
  }

  /** The sockets of a cluster's components. */
  listeners(clusterId = this.#clusterId): Listener[] {
    return this.#read(clusterId, (file) => file.startsWith(LISTENERS));
  }

  #read<T extends PortClaim>(clusterId: string, isWanted: (file: string) => boolean): T[] {
    const dir = this.#dirOf(clusterId);
    const files = entries(dir).filter((file) => file.endsWith(".json") && isWanted(file));
    return files.sort().flatMap((file) => readJson<T[]>(join(dir, file)) ?? []);
  }

  #claimsOfOthers(): (PortClaim & { owner: string; isSocket?: true })[] {
    return entries(this.#root).flatMap((id) => {
      const isOwn = id === this.#clusterId;
      const sockets = this.listeners(id).filter(({ yields }) => !yields);
      const rules = isOwn ? [] : this.#read(id, (file) => !file.startsWith(LISTENERS));
      if (sockets.length + rules.length === 0) return [];
      const dataDir = readJson<{ dataDir?: string }>(
        join(this.#root, id, "networks.json"),
      )?.dataDir;
      const name = readJson<{ name?: string }>(join(this.#root, id, "cluster.json"))?.name;
      const cluster = `the kubun cluster ${name ?? (dataDir ? `in ${dataDir}` : id)}`;
      return [
        ...sockets.map((socket) => ({
          ...socket,
          owner: isOwn ? socket.owner : `${socket.owner} of ${cluster}`,
          isSocket: true as const,
        })),
        ...rules.map((claim) => ({ ...claim, owner: cluster })),
      ];
    });
  }

  /**
   * Returns a cluster's claims directory for the current network namespace, because ports conflict
   * only within a namespace.
   */
  #dirOf(clusterId: string): string {
    return join(
      this.#root,
      clusterId,
      `ports-${readlinkSync("/proc/self/ns/net").replace(/\D/g, "")}`,
    );
  }

  #fileOf(holder: string): string {
    return join(this.#dirOf(this.#clusterId), `${holder}.json`);
  }
}
