import { join } from "node:path";
import { startConsoleCommand } from "../../../src/console/testing/command.ts";
import { ok } from "./cluster.ts";
import type { OwnMachine } from "./own-machine.ts";

/**
 * Runs a `kubun console` command on a machine, and throws unless its page shows examples/hello in
 * Chromium.
 */
export async function visitConsole(machine: OwnMachine, command: readonly string[]): Promise<void> {
  await using served = await startConsoleCommand(machine.inside(command));
  await ok(
    machine.inside(
      [process.execPath, join(import.meta.dirname, "console-visit.ts"), served.signInUrl],
      ["net"],
    ),
  );
}
