// Under sudo, the runner writes logs and builds into a checkout that is not root's. Its owner could
// then neither run the quick tests nor delete the clone.
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { runSync } from "../../src/platform/process.ts";

const writtenDirectories = [".cache", "dist"];

/** Makes the checkout's owner the owner of what the runner has written there. */
export function giveBack(checkout: string): void {
  const { uid, gid } = statSync(checkout);
  if (process.getuid?.() !== 0 || uid === 0) return;
  const written = writtenDirectories.map((name) => join(checkout, name)).filter(existsSync);
  if (written.length === 0) return;
  // -h changes a link itself, whose target can be outside the checkout.
  const { stderr } = runSync(["chown", "-R", "-h", `${uid}:${gid}`, ...written]);
  if (stderr) console.error(stderr.trim());
}
