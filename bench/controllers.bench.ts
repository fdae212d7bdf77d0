// The controllers' throughput and idle cost. Upstream's controller manager, if installed, runs against the same API
// server for comparison.
import { executable } from "../src/testing/executable.ts";
import { Manager } from "./controllers/manager.ts";
import { Lines } from "./lines.ts";
import { findPeer, withoutRateLimit } from "./peers.ts";
import type { BenchOptions, Row } from "./report.ts";

const ours = [executable, "controller-manager"];

export default async function controllers({ quick }: BenchOptions): Promise<Row[]> {
  const peer = findPeer("kube-controller-manager");
  const [replicas, updated, objects, pods, seconds] = quick ? [1000, 200, 1000, 5000, 5] : [10_000, 1000, 10_000, 100_000, 30];
  const lines = new Lines("controllers");
  const sides: [isOurs: boolean, command: string[]][] = [
    [true, ours],
    ...(peer ? [[false, [peer.path, ...withoutRateLimit]] as [boolean, string[]]] : []),
  ];
  for (const [isOurs, command] of sides) {
    {
      await using manager = await Manager.start(command);
      const add = (value: number, metric: string, unit: string, aim: string, more = true) =>
        lines.add(isOurs, value, metric, unit, aim, more);
      await manager.rollOut("small", updated);
      add(await manager.update("small"), `rolling update of ${updated} pods`, "pods/s", "faster than upstream's");
      const startedAt = manager.cpuSeconds;
      add(await manager.rollOut("large", replicas), `a Deployment of ${replicas}, until its endpoints are complete`, "pods/s", "2000");
      // On a busy machine, CPU time is more reliable than wall time.
      const spent = (1000 * (manager.cpuSeconds - startedAt)) / replicas;
      add(spent, "controller CPU time per pod", "ms", "less than upstream's", false);
      add(await manager.empty(objects), `deletion of a namespace with ${objects} objects`, "objects/s", "faster than upstream's");
      add(await manager.idleRequests(seconds), "requests when nothing changes", "/s", "those of its lease alone", false);
    }
    await using manager = await Manager.start(command, pods);
    lines.add(isOurs, await manager.memory(), `memory with ${pods} pods`, "MiB", "less than upstream's", false);
  }
  return lines.rows(peer?.title ?? null);
}
