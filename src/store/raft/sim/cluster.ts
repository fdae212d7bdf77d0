import type { Machine } from "./machine.ts";
import type { SimNetwork } from "./network.ts";
import type { Random } from "./random.ts";
import type { Schedule } from "./schedule.ts";

export interface SimCluster {
  random: Random;
  schedule: Schedule;
  network: SimNetwork;
  electionMillis: number;
  /** Whether new leaders are isolated or crashed. */
  disruptsLeaders: boolean;
  /** Whether removed members are shut down permanently. */
  shutsDownRemovedMembers: boolean;
  machines(): readonly Machine[];
  /** Makes a client write to this machine. */
  write(machine: Machine): void;
  /** Creates an empty machine that can be added as a member. */
  newMachine(): Machine;
  trace(line: () => string): void;
}
