// Answers the kubelet's POST /volumes/METHOD, with which `backup` and `restore` on another machine
// reach a node's volumes. A child process does the work (backup/node-calls.ts), because it
// blocks on files and pauses containers.
import { selfCommand } from "../../platform/program.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { streamChunks } from "../../platform/stream-chunks.ts";

/**
 * Yields the response's body.
 * @param signal aborts when the client is gone
 */
export async function* handleVolumeCall(
  nodeDir: string,
  method: string,
  args: unknown,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const child = runtime.spawn(selfCommand("backup", `--serve=${nodeDir}`), {
    stdin: "pipe",
    stdout: "pipe",
    stderr: "pipe",
    cwd: "/",
  });
  // Paused containers are resumed however the child ends.
  const kill = (): void => child.kill("SIGKILL");
  signal.addEventListener("abort", kill);
  using _ = { [Symbol.dispose]: kill };
  const stderr = new Response(child.stderr).text();
  await child.stdin!.write(JSON.stringify({ method, args }));
  await child.stdin!.end();
  yield* streamChunks(child.stdout!);
  const code = await child.exited;
  if (code !== 0)
    throw new Error((await stderr).trim().replace(/^kubun: /, "") || `exit code ${code}`);
}
