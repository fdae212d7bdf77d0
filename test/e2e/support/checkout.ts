import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { commitOf } from "../../../src/cmd/executable/commit.ts";
import { ok } from "./cluster.ts";
import { root } from "./tools.ts";

/**
 * Copies this checkout with its packages and uncommitted changes, and without what was built in it.
 */
export async function copyCheckout(to: string): Promise<void> {
  mkdirSync(to);
  for (const name of readdirSync(root))
    if (![".git", ".cache", ".kubun", "dist", "node_modules"].includes(name))
      await ok(["cp", "-a", join(root, name), to]);
  // As in an archive of the commit.
  writeFileSync(join(to, "release/commit"), `${commitOf(root)}\n`);
  // Hard links where both are on one file system.
  await ok(["sh", "-c", 'cp -al node_modules "$0" 2>/dev/null || cp -a node_modules "$0"', to]);
}
