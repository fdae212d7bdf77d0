// FUSE and network mounts. While a server is unresponsive, any call on its mount blocks a thread,
// including those of the small pool behind node:fs/promises. So these mounts are found through the
// mount table, and probed only from a child process.
import { lstatSync, openSync, readFileSync, readlinkSync, type StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, isAbsolute, join, resolve } from "node:path";
import { libc, ptr } from "../ffi.ts";
import { run } from "../process.ts";
import { mountTable } from "./mount-table.ts";

const REMOTE = /^(fuse(blk)?(\..+)?|nfs4?|cifs|smb3|ceph|lustre|9p|virtiofs|afs)$/;
const POLLPRI = 2;
/** The kernel's limit on symbolic links in one path. */
const MAX_LINKS = 40;
/** Milliseconds that a server has to answer. */
const TIMEOUT = 3000;

/** The kernel raises POLLPRI on an open mountinfo file after each change of the table (proc(5)). */
let watch: Int32Array | undefined;
let points: ReadonlySet<string> = new Set();

/**
 * The remote mount points, in Latin-1. Costs one system call while the mount table is unchanged.
 */
export function remoteMountPoints(): ReadonlySet<string> {
  if (watch !== undefined && libc().poll(ptr(watch), 1n, 0) === 0) return points;
  watch ??= Int32Array.of(openSync("/proc/self/mountinfo", "r"), POLLPRI);
  const remote = mountTable(readFileSync("/proc/self/mountinfo", "latin1")).filter(({ type }) =>
    REMOTE.test(type),
  );
  // Exclude "/": if the root file system hangs, this program hangs regardless of any probe.
  points = new Set(remote.map(({ mountPoint }) => mountPoint).filter((point) => point !== "/"));
  return points;
}

export function isRemoteMountPoint(path: string | Buffer): boolean {
  const all = remoteMountPoints();
  return all.size > 0 && all.has(Buffer.from(path).toString("latin1"));
}

/**
 * Whether a path is on a remote mount, following symbolic links. It never accesses such a mount.
 */
function isRemote(path: string): boolean {
  if (remoteMountPoints().size === 0) return false;
  const names = (isAbsolute(path) ? path : resolve(path)).split("/");
  let [at, links] = ["/", 0];
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    at = join(at, name);
    if (isRemoteMountPoint(at)) return true;
    try {
      if (!lstatSync(at).isSymbolicLink()) continue;
      const target = readlinkSync(at);
      if (++links > MAX_LINKS) return false;
      names.unshift(...target.split("/"));
      at = isAbsolute(target) ? "/" : dirname(at);
    } catch {
      // The caller's own system call fails on the same path, and reports the error.
      return false;
    }
  }
  return false;
}

export type FileSystemStats = Pick<
  StatsFs,
  "bsize" | "blocks" | "bfree" | "bavail" | "files" | "ffree"
>;

class UnresponsiveMountError extends Error {
  override name = "UnresponsiveMountError";
}

/**
 * The running probe of each path. It is reused until its `stat` process exits, because a blocked
 * process may survive SIGKILL.
 */
const probes = new Map<string, Promise<FileSystemStats>>();

function probe(path: string): Promise<FileSystemStats> {
  const running = probes.get(path);
  if (running !== undefined) return running;
  const { promise, resolve: succeed, reject } = Promise.withResolvers<FileSystemStats>();
  const timer = setTimeout(
    () =>
      reject(
        new UnresponsiveMountError(
          `the file system of ${path} did not respond within ${TIMEOUT / 1000} s`,
        ),
      ),
    TIMEOUT,
  );
  probes.set(path, promise);
  // Until the hung `stat` process is killed, later callers get the error immediately.
  void run(["stat", "-f", "-c", "%S %b %f %a %c %d", "--", path], { timeout: 10 * TIMEOUT })
    .then(({ code, stdout, stderr }) => {
      if (code !== 0) throw new Error(stderr.trim());
      const [bsize = 0, blocks = 0, bfree = 0, bavail = 0, files = 0, ffree = 0] = stdout
        .split(" ")
        .map(Number);
      succeed({ bsize, blocks, bfree, bavail, files, ffree });
    })
    .catch(reject)
    .finally(() => {
      clearTimeout(timer);
      probes.delete(path);
    });
  return promise;
}

/**
 * statfs(2) for a path that may be on a FUSE or network mount. Rejects if its server does not
 * answer.
 */
export const fileSystemStats = (path: string): Promise<FileSystemStats> =>
  isRemote(path) ? probe(path) : statfs(path);

/**
 * Rejects if a path is on a mount whose server does not answer. Call it before touching a path that
 * a pod controls.
 */
export async function checkMountResponsive(path: string): Promise<void> {
  if (!isRemote(path)) return;
  await probe(path).catch((error: unknown) => {
    // Any other error means that the server responded.
    if (error instanceof UnresponsiveMountError) throw error;
  });
}
