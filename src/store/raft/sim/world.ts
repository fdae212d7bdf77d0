import type { RaftConfig, Status } from "../types.ts";
import type { Observer } from "./invariants.ts";
import type { SimNetwork } from "./network.ts";
import type { Random } from "./random.ts";
import type { Schedule } from "./schedule.ts";

/** The environment that all simulated machines share. */
export interface World<Machine> {
  random: Random;
  schedule: Schedule;
  network: SimNetwork;
  observer: Observer;
  options: Omit<RaftConfig, "id" | "random" | "clock"> & { tickMillis: number };
  /** Returns a unique ID for a proposal or read. */
  nextId(): number;
  /** Returns the clock rate for a new machine, relative to virtual time (1 means no drift). */
  nextClockRate(): number;
  trace(line: () => string): void;
  /** Called for a machine's events before any other machine learns of them. */
  events: {
    onStatusChange(machine: Machine, status: Status): void;
    onCommit(machine: Machine): void;
    onConfigurationChange(machine: Machine): void;
    onSnapshotInstall(machine: Machine): void;
    /** A conf change that removes these members was applied. */
    onMembersRemoved(machine: Machine, ids: readonly bigint[]): void;
  };
}
