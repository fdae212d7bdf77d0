// Kills sessions (credentials(7)). The kernel can signal only process groups, of which a session
// has several if it runs a program such as timeout(1).
import { type ProcessId, signalProcess } from "../process.ts";
import { allPids, procStat } from "../process-table.ts";

interface Row extends ProcessId {
  parent: number;
  session: number;
}

/** Bounds the work against a fork bomb, which only the end of its container stops. */
const MAX_ROUNDS = 10;

function processTable(): Row[] {
  return allPids().flatMap((pid) => {
    const fields = procStat(pid);
    if (fields === undefined) return [];
    return [{ pid, parent: Number(fields[1]), session: Number(fields[3]), start: fields[19]! }];
  });
}

/** The members of the sessions and their descendants, parents before their children. */
function membersOf(sessions: readonly number[]): Set<Row> {
  const table = processTable();
  const inSessions = table.filter(({ session }) => sessions.includes(session));
  const pids = new Set(inSessions.map(({ pid }) => pid));
  const children = Map.groupBy(table, ({ parent }) => parent);
  const members = new Set(inSessions.filter(({ parent }) => !pids.has(parent)));
  for (const { pid } of members) for (const child of children.get(pid) ?? []) members.add(child);
  return members;
}

/**
 * Sends SIGKILL to the members of the sessions and to their descendants, except `spared`. Parents
 * go first, so that a shell does not go on to its next command.
 */
export function killSessions(sessions: readonly number[], spared: number): void {
  const done = new Set([spared]);
  // A process can fork between the scan and the signal.
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const left = [...membersOf(sessions)].filter(({ pid }) => !done.has(pid));
    if (left.length === 0) return;
    for (const member of left) {
      signalProcess(member, "SIGKILL");
      done.add(member.pid);
    }
  }
}
