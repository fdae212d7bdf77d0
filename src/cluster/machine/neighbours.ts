// Other kubun clusters of this machine, by what each leaves in its run directory:
// which networks and port they have, also while they are only half there.
import { chmodSync, closeSync, existsSync, fstatSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { check, libc } from "../../platform/ffi.ts";
import { writeAtomic } from "../../platform/files.ts";
import { runSync } from "../../platform/process.ts";
import { which } from "../../platform/runtime/which.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { NetworksV6 } from "../model/dual-stack.ts";
import { tryMakeStateDir } from "../model/state-index.ts";
import { isMachineRoot } from "../model/user.ts";

const SHARED_DIR = "/run/kubun";

export interface Neighbour {
  /** Eight hex digits. */
  id: string;
  dataDir?: string;
  podCidr?: string;
  serviceCidr?: string;
  ipv6?: NetworksV6;
  /** Of its apiserver; 0 while it is not known. */
  port?: number;
}

const noteOf = (runDir: string) => join(runDir, "networks.json");

/** Tells the clusters that come later. */
export function tellNeighbours(runDir: string, self: Neighbour): void {
  mkdirSync(runDir, { recursive: true, mode: 0o700 });
  writeAtomic(noteOf(runDir), JSON.stringify(self));
}

export const claimNetworks = (dataDir: string, { id, runDir, podCidr, serviceCidr, ipv6, port }: ClusterFile): void =>
  tellNeighbours(runDir, { id, dataDir, podCidr, serviceCidr, ipv6, port });

/** What the table of a cluster's proxy says of its networks, for clusters of versions that left no note. */
export function networksOfTable(table: string): Pick<Neighbour, "podCidr" | "serviceCidr"> {
  const first = (pattern: RegExp) => pattern.exec(table)?.[1];
  const podCidr = first(/ip saddr (?:\{ )?([\d./]+)[^\n]* masquerade/);
  const serviceCidr = first(/ip daddr (?:\{ )?([\d./]+)(?: \})? reject with icmp/);
  return { ...(podCidr ? { podCidr } : {}), ...(serviceCidr ? { serviceCidr } : {}) };
}

function readTable(id: string): string {
  if (!which("nft")) return "";
  return runSync(["nft", "-s", "-n", "list", "table", "ip", `kubun-proxy-${id}`]).stdout;
}

/** Whether more than a note is left of it: one whose data was deleted can't be taken down any more. */
const isThere = ({ id, dataDir }: Neighbour) =>
  dataDir === undefined || existsSync(join(dataDir, "cluster.json")) || existsSync(`/proc/sys/net/ipv4/conf/kb-${id}`);

/** Clusters that run here, or crashed and were not taken down. */
export function neighbours(): Neighbour[] {
  if (!isMachineRoot() || !existsSync(SHARED_DIR)) return [];
  return readdirSync(SHARED_DIR, { withFileTypes: true })
    .filter((e) => e.isDirectory())
    .map(({ name: id }) => {
      const note = noteOf(join(SHARED_DIR, id));
      if (existsSync(note)) return JSON.parse(readFileSync(note, "utf8")) as Neighbour;
      return { id, ...networksOfTable(readTable(id)) };
    })
    .filter(isThere);
}

const LOCK_EX = 2;
const LOCK_FILE = "lock";

/** Undefined for a user without a home directory. */
function lockedDir(): string | undefined {
  if (!isMachineRoot()) return tryMakeStateDir();
  mkdirSync(SHARED_DIR, { recursive: true });
  // Whatever the umask, the owner of a cluster has to reach its run directory.
  chmodSync(SHARED_DIR, 0o755);
  return SHARED_DIR;
}

/** Opens and locks the file. Its last holder deletes it, so the lock may turn out to be on a file that is gone. */
function lock(dir: string): number {
  const file = join(dir, LOCK_FILE);
  for (;;) {
    mkdirSync(dir, { recursive: true });
    // Not the directory itself: whoever can open something can lock it, and so keep every `up` waiting.
    const fd = openSync(file, "a", 0o600);
    check(libc().flock(fd, LOCK_EX), "flock");
    if (statSync(file, { throwIfNoEntry: false })?.ino === fstatSync(fd).ino) return fd;
    closeSync(fd);
  }
}

/** While it is held, no other `up` of this machine chooses networks or a port, so that two never take the same. */
export function lockChoices(): Disposable | undefined {
  const dir = lockedDir();
  if (dir === undefined) return undefined;
  const fd = lock(dir);
  return {
    [Symbol.dispose]() {
      rmSync(join(dir, LOCK_FILE));
      closeSync(fd);
    },
  };
}
