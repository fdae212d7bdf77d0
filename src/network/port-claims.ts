// Records which cluster on this machine owns each NodePort, hostPort and external IP port.
// Such ports are DNAT rules and not sockets, so the kernel does not refuse a second owner.
//
// Claims are files in the cluster's run directory. Like the rules, they outlive a crash
// and are gone after `kubun down` or a reboot.
import { existsSync, mkdirSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { readJson, writeAtomic } from "../platform/files.ts";

export interface PortClaim {
  protocol: string;
  port: number;
  /** If omitted, the claim covers all of the machine's addresses. */
  address?: string;
}

/** "30080/tcp" or "192.0.2.1 port 80/tcp". */
export const describeClaim = ({ protocol, port, address }: PortClaim): string =>
  `${address ? `${address} port ` : ""}${port}/${protocol}`;

const isLocal = (address: string): boolean =>
  address.startsWith("127.") ||
  Object.values(networkInterfaces()).some((list) => list?.some((a) => a.address === address));

/** Whether two claims for the same port conflict. */
const overlap = (a: PortClaim, b: PortClaim): boolean =>
  a.address === b.address || (!(a.address && b.address) && isLocal(a.address ?? b.address!));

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
   * Replaces a holder's claims with those of `desired` that no other cluster has. Outside
   * of a cluster of `kubun up` there is no run directory, and everything is granted.
   *
   * @returns the refused claims, each with a description of the cluster that has the port
   */
  claim(holder: string, desired: readonly PortClaim[]): Map<PortClaim, string> {
    const refused = new Map<PortClaim, string>();
    if (desired.length === 0) this.release(holder);
    if (desired.length === 0 || !existsSync(join(this.#root, this.#clusterId))) return refused;
    const alreadyClaimed = new Set(readJson<PortClaim[]>(this.#fileOf(holder))?.map(describeClaim));
    const newClaims = desired.filter((claim) => !alreadyClaimed.has(describeClaim(claim)));
    const refuseTaken = (): void => {
      const taken = Map.groupBy(
        this.#claimsOfOtherClusters(),
        ({ protocol, port }) => `${port}/${protocol}`,
      );
      for (const claim of newClaims) {
        const other = taken.get(`${claim.port}/${claim.protocol}`)?.find((o) => overlap(o, claim));
        if (other) refused.set(claim, other.cluster);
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

  release(holder: string): void {
    rmSync(this.#fileOf(holder), { force: true });
  }

  #claimsOfOtherClusters(): (PortClaim & { cluster: string })[] {
    return entries(this.#root).flatMap((id) => {
      const files =
        id === this.#clusterId
          ? []
          : entries(this.#dirOf(id)).filter((file) => file.endsWith(".json"));
      if (files.length === 0) return [];
      const dataDir = readJson<{ dataDir?: string }>(
        join(this.#root, id, "networks.json"),
      )?.dataDir;
      const name = readJson<{ name?: string }>(join(this.#root, id, "cluster.json"))?.name;
      const cluster = `the kubun cluster ${name ?? (dataDir ? `in ${dataDir}` : id)}`;
      return files
        .flatMap((file) => readJson<PortClaim[]>(join(this.#dirOf(id), file)) ?? [])
        .map((claim) => ({ ...claim, cluster }));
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
