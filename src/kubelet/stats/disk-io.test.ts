import { expect, test } from "bun:test";
import { parseBlkio, parseDiskStats, parseIoStat } from "./disk-io.ts";

const io = { id: "8:0", reads: 3, readBytes: 4096, writes: 5, writtenBytes: 8192 };

test("/proc/diskstats counts sectors, and devices that were never used are left out", () => {
  const text =
    "   7       0 loop0 0 0 0 0 0 0 0 0 0 0 0\n   8       0 sda 3 1 8 70 5 2 16 90 0 100 160 0 0 0 0\n";
  const activity = {
    readsMerged: 1,
    sectorsRead: 8,
    readSeconds: 0.07,
    writesMerged: 2,
    sectorsWritten: 16,
    writeSeconds: 0.09,
    inProgress: 0,
    ioSeconds: 0.1,
    weightedIoSeconds: 0.16,
  };
  expect(parseDiskStats(text)).toEqual([{ ...io, device: "/dev/sda", activity }]);
});

test("both cgroup versions give the same counters", () => {
  expect(parseIoStat("8:0 rbytes=4096 wbytes=8192 rios=3 wios=5 dbytes=0 dios=0\n")).toEqual([io]);
  const blkio = (read: number, write: number) =>
    `8:0 Read ${read}\n8:0 Write ${write}\n8:0 Total ${read + write}\nTotal ${read + write}\n`;
  expect(parseBlkio(blkio(3, 5), blkio(4096, 8192))).toEqual([io]);
  expect([parseIoStat(""), parseBlkio("Total 0\n", "Total 0\n")]).toEqual([[], []]);
});
