// Waits for a daemon's Unix socket.
import { canConnect } from "../platform/runtime/can-connect.ts";
import { until } from "./until.ts";

/**
 * Waits until the socket accepts a connection, and rejects if the daemon exits first. That the file
 * exists is not enough: bind() creates it, and connections are refused until listen().
 */
export async function untilListening(
  name: string,
  socket: string,
  daemon: Pick<Bun.Subprocess, "exitCode" | "signalCode">,
): Promise<void> {
  await until(`${name} to listen at ${socket}`, () => {
    const exit = daemon.exitCode ?? daemon.signalCode;
    if (exit !== null) throw new Error(`${name} exited with ${exit} before it listened`);
    return canConnect({ unix: socket });
  });
}
