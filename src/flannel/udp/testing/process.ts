// Starts a host's udp backend in a child process.
import { basename, join } from "node:path";
import { deno } from "../../../../test/e2e/support/tools.ts";
import { isOnDeno } from "../../../testing/executable.ts";
import type { TestHost } from "../../testing.ts";
import type { Offload } from "../udp.ts";

/** Resolves once the backend forwards packets. The process exits when its standard input closes. */
export async function startBackend(
  host: TestHost,
  offload: Offload,
): Promise<Bun.Subprocess<"pipe", "pipe", "inherit">> {
  const network = basename(host.netns).replace(/-\d+$/, "");
  const command = isOnDeno ? [deno(), "run", "--allow-all"] : [process.execPath];
  const child = Bun.spawn(
    [...command, join(import.meta.dirname, "host.ts"), network, String(host.n), offload],
    {
      stdio: ["pipe", "pipe", "inherit"],
    },
  );
  const first = await child.stdout.getReader().read();
  if (first.done) throw new Error("the udp backend ended before it was ready");
  return child;
}
