// Block device I/O of the node and of cgroups (the kernel's Documentation/admin-guide: iostats,
// cgroup-v2 and cgroup-v1/blkio-controller).
import { readText } from "../../platform/files.ts";
import { cgroupFile, cgroups } from "../../platform/linux/cgroup.ts";

export interface DiskIo {
  /** MAJOR:MINOR */
  id: string;
  reads: number;
  readBytes: number;
  writes: number;
  writtenBytes: number;
}

export interface Disk extends DiskIo {
  /** Such as /dev/sda. */
  device: string;
  /** Only for the whole node: the kernel does not count these by cgroup. */
  activity?: DiskActivity;
}

export interface DiskActivity {
  sectorsRead: number;
  sectorsWritten: number;
  readsMerged: number;
  writesMerged: number;
  readSeconds: number;
  writeSeconds: number;
  inProgress: number;
  ioSeconds: number;
  weightedIoSeconds: number;
}

const SECTOR = 512;
const rowsOf = (text: string): string[][] =>
  text.split("\n").map((line) => line.trim().split(/\s+/));

export function parseDiskStats(text: string): Disk[] {
  return rowsOf(text).flatMap(([major, minor, name, ...columns]) => {
    const column = (index: number): number => Number(columns[index] ?? 0);
    const activity = {
      readsMerged: column(1),
      sectorsRead: column(2),
      readSeconds: column(3) / 1000,
      writesMerged: column(5),
      sectorsWritten: column(6),
      writeSeconds: column(7) / 1000,
      inProgress: column(8),
      ioSeconds: column(9) / 1000,
      weightedIoSeconds: column(10) / 1000,
    };
    const io = {
      id: `${major}:${minor}`,
      reads: column(0),
      readBytes: activity.sectorsRead * SECTOR,
      writes: column(4),
      writtenBytes: activity.sectorsWritten * SECTOR,
    };
    return io.reads + io.writes > 0 ? [{ ...io, device: `/dev/${name}`, activity }] : [];
  });
}

/** io.stat of cgroup v2. */
export function parseIoStat(text: string): DiskIo[] {
  return rowsOf(text).flatMap(([id = "", ...pairs]) => {
    const value = (key: string) =>
      Number(pairs.find((pair) => pair.startsWith(`${key}=`))?.slice(key.length + 1) ?? 0);
    return id
      ? [
          {
            id,
            reads: value("rios"),
            readBytes: value("rbytes"),
            writes: value("wios"),
            writtenBytes: value("wbytes"),
          },
        ]
      : [];
  });
}

/** blkio.throttle.io_serviced and io_service_bytes of cgroup v1. */
export function parseBlkio(operations: string, bytes: string): DiskIo[] {
  const [counts, sizes] = [rowsOf(operations), rowsOf(bytes)];
  const value = (rows: string[][], id: string, kind: string) =>
    Number(rows.find((row) => row[0] === id && row[1] === kind)?.[2] ?? 0);
  const ids = counts.flatMap(([id, kind]) => (kind === "Read" ? [id!] : []));
  return ids.map((id) => ({
    id,
    reads: value(counts, id, "Read"),
    readBytes: value(sizes, id, "Read"),
    writes: value(counts, id, "Write"),
    writtenBytes: value(sizes, id, "Write"),
  }));
}

/** The node's block devices that have been used. */
export const nodeDisks = (): Disk[] => parseDiskStats(readText("/proc/diskstats") ?? "");

/**
 * Returns a cgroup's I/O on `disks`. Under cgroup v1, recent kernels count only devices for which a
 * throttle was ever set.
 */
export function cgroupDisks(path: string, disks: readonly Disk[]): Disk[] {
  const blkio = (name: string) => cgroupFile("blkio", path, `blkio.throttle.${name}_recursive`);
  const all =
    cgroups().version === 2
      ? parseIoStat(cgroupFile("io", path, "io.stat"))
      : parseBlkio(blkio("io_serviced"), blkio("io_service_bytes"));
  return all.flatMap((io) =>
    disks.filter(({ id }) => id === io.id).map(({ device }) => ({ ...io, device })),
  );
}
