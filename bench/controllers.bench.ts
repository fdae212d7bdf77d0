// The controllers' throughput and idle cost. Upstream's controller manager, if installed, runs
// against the same API server for comparison.
import { executable } from "../src/testing/executable.ts";
import { Manager } from "./controllers/manager.ts";
import { Lines } from "./lines.ts";
import { findPeer, withoutRateLimit } from "./peers.ts";
import type { BenchOptions, Row } from "./report.ts";

const ours = [executable, "controller-manager"];

/** Rounds of the rolling update. */
const ROUNDS = 7;

export default async function controllers({ quick, only }: BenchOptions): Promise<Row[]> {
  const peer = findPeer("kube-controller-manager");
  const [replicas, updated, objects, pods, seconds] = quick
    ? [1000, 200, 1000, 5000, 5]
    : [10_000, 1000, 10_000, 100_000, 10];
  const lines = new Lines("controllers");
  const sides: [isOurs: boolean, command: string[]][] = [
    [true, ours],
    ...(peer ? [[false, [peer.path, ...withoutRateLimit]] as [boolean, string[]]] : []),
  ];
  const measurerOf =
    (isOurs: boolean, manager: Manager) =>
    async (
      metric: string,
      count: number,
      item: string,
      aim: string,
      run: () => Promise<number>,
    ): Promise<void> => {
      const cpuBefore = manager.cpuSeconds;
      lines.add(isOurs, await run(), metric, `${item}s/s`, aim);
      const cpuPerItem = (1000 * (manager.cpuSeconds - cpuBefore)) / count;
      lines.add(
        isOurs,
        cpuPerItem,
        `${metric}: CPU time`,
        `ms/${item}`,
        "less than upstream's",
        false,
      );
    };
  if (only.test("throughput") || only.test("rolling update"))
    for (let round = 0; round < (quick ? 1 : ROUNDS); round++)
      for (const [isOurs, command] of sides) {
        await using manager = await Manager.start(command);
        const measure = measurerOf(isOurs, manager);
        await manager.rollOut("small", updated);
        await measure(
          `rolling update of ${updated} pods`,
          updated,
          "pod",
          "faster than upstream's",
          () => manager.update("small"),
        );
      }
  for (const [isOurs, command] of sides) {
    if (only.test("throughput")) {
      await using manager = await Manager.start(command);
      const measure = measurerOf(isOurs, manager);
      await measure(
        `a Deployment of ${replicas}, until its endpoints are complete`,
        replicas,
        "pod",
        "2000",
        () => manager.rollOut("large", replicas),
      );
      await manager.fillNamespace("full", objects);
      await measure(
        `deletion of a namespace with ${objects} objects`,
        objects,
        "object",
        "faster than upstream's",
        async () => objects / (await manager.deleteNamespace("full")),
      );
      lines.add(
        isOurs,
        await manager.idleRequests(seconds),
        "requests when nothing changes",
        "/s",
        "those of its lease alone",
        false,
      );
    }
    if (only.test("memory")) {
      await using manager = await Manager.start(command, pods);
      lines.add(
        isOurs,
        await manager.memory(),
        `memory with ${pods} pods`,
        "MiB",
        "less than upstream's",
        false,
      );
    }
  }
  return lines.rows(peer?.title ?? null);
}
