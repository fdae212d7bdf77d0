// The memory of a group of processes, from /proc.
import { closeSync, openSync, readFileSync, readSync } from "node:fs";

/** Bits of an entry of /proc/PID/pagemap. */
const PRESENT_FILE_PAGE = (1n << 63n) | (1n << 61n);

const pageSize = (): number =>
  1024 * Number(/^KernelPageSize:\s+(\d+)/m.exec(readFileSync("/proc/self/smaps", "utf8"))![1]);

/** The pages of files that a process has in memory, each by its inode and its place in the file. */
function filePages(pid: number, size: number): string[] {
  const pagemap = openSync(`/proc/${pid}/pagemap`, "r");
  using _ = { [Symbol.dispose]: () => closeSync(pagemap) };
  const mappings = readFileSync(`/proc/${pid}/maps`, "utf8").matchAll(
    /^(\w+)-(\w+) \S+ (\w+) (\S+ [1-9]\d*)/gm,
  );
  return [...mappings].flatMap(([, from, to, offset, inode]) => {
    const page = (hex = "") => Number.parseInt(hex, 16) / size;
    const entries = new BigUint64Array(page(to) - page(from));
    readSync(pagemap, entries, 0, entries.byteLength, page(from) * 8);
    return [...entries].flatMap((entry, i) =>
      (entry & PRESENT_FILE_PAGE) === PRESENT_FILE_PAGE ? [`${inode} ${page(offset) + i}`] : [],
    );
  });
}

/**
 * MiB that the sum of their proportional set sizes would be if they were alone on the machine.
 * The kernel's own figure is lower by what other processes, such as this test, share of Bun.
 */
export function memoryAlone(pids: readonly number[]): number {
  const size = pageSize();
  const anonymous = (pid: number) =>
    1024 *
    Number(/^Anonymous:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, "utf8"))![1]);
  const files = new Set(pids.flatMap((pid) => filePages(pid, size))).size * size;
  return pids.reduce((sum, pid) => sum + anonymous(pid), files) / 2 ** 20;
}
