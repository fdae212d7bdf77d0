// Helpers for running commands and polling.

export interface CommandResult {
  code: number;
  out: string;
  err: string;
}

export function run(...command: string[]): CommandResult {
  const p = Bun.spawnSync(command, { stdout: "pipe", stderr: "pipe" });
  return { code: p.exitCode, out: p.stdout.toString(), err: p.stderr.toString() };
}

/** Returns the command's stdout. Throws if it fails. */
export function must(...command: string[]): string {
  const { code, out, err } = run(...command);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}: ${err}${out}`);
  return out;
}

/**
 * Polls until the result is neither false nor undefined.
 *
 * @param what describes the condition in the timeout error
 * @param details returns extra text for that error
 */
export async function until<T>(
  what: string,
  poll: () => T | undefined | false | Promise<T | undefined | false>,
  milliseconds = 30_000,
  details: () => string = () => "",
): Promise<T> {
  const deadline = performance.now() + milliseconds;
  let last: unknown;
  for (;;) {
    try {
      const response = await poll();
      if (response !== undefined && response !== false) return response;
      last = response;
    } catch (error) {
      last = error;
    }
    if (performance.now() > deadline) throw new Error(`waited ${milliseconds} ms for ${what}: ${last}\n${details()}`);
    await Bun.sleep(20);
  }
}
