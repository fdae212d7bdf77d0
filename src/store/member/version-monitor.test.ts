import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import type { StateMachine } from "../state/machine.ts";
import { VersionMonitor } from "./version-monitor.ts";

test.each<[string | undefined, string[], string[]]>([
  [undefined, [], []],
  [undefined, ["3.6.1", "3.5.9"], ["3.5.0"]],
  ["3.5.0", ["3.7.0"], ["3.6.0"]],
  ["3.5.0", ["3.5.1"], []],
  ["3.6.0", ["3.5.1"], []],
])(
  "a cluster of version %p whose other members have %j moves to %j",
  async (version, others, expected) => {
    const members = Array.from({ length: others.length + 1 }, (_, i) => ({ id: BigInt(i) }));
    const set: string[] = [];
    const monitor = new VersionMonitor({
      clock: new SimulatedClock(),
      state: { membership: { members, version } } as unknown as StateMachine,
      localId: () => BigInt(others.length),
      versionOf: async (id) => others[Number(id)]!,
      setClusterVersion: async (next) => set.push(next),
    });
    monitor.start();
    await Promise.all([monitor.check(), monitor.check()]);
    monitor.stop();
    expect(set).toEqual(expected);
  },
);
