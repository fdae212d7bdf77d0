// Kills sessions (credentials(7)). The kernel can signal only process groups, of which a session
// has several if it runs a program such as timeout(1).
import { signalProcess } from "../process.ts";
import { processTable, withDescendants } from "./process-search.ts";

/** Bounds the work against a fork bomb, which only the end of its container stops. */
const MAX_ROUNDS = 10;

/**
 * Sends SIGKILL to the members of the sessions and to their descendants, except `spared`. Parents
 * go first, so that a shell does not go on to its next command.
 */
export function killSessions(sessions: readonly number[], spared: number): void {
  const done = new Set([spared]);
  // A process can fork between the scan and the signal.
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const members = withDescendants(processTable(), ({ session }) => sessions.includes(session));
    const left = members.filter(({ pid }) => !done.has(pid));
    if (left.length === 0) return;
    for (const member of left) {
      signalProcess(member, "SIGKILL");
      done.add(member.pid);
    }
  }
}
