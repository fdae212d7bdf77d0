// Runs a utility among the files of kubun.dev/bun, because a machine's programs need not work where
// they are copied.
import { constants, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { userlandOfImage, writeUserland } from "../../runtime/images/bun.ts";
import type { Userland } from "../../runtime/images/bun-userland.ts";
import { isRoot } from "../model/user.ts";

const UTILITY = "/usr/bin/ls";

function runIn(root: string, ...command: string[]): ReturnType<typeof run> {
  const user = isRoot() ? [] : ["--user", "--map-root-user"];
  const namespaces = [...user, "--mount", "--pid", "--fork", "--mount-proc"];
  return run(["unshare", ...namespaces, `--root=${root}`, ...command]);
}

/**
 * Returns why `ls` fails in the image. Undefined if it runs, or if this user cannot try it, for lack
 * of namespaces or of a temporary directory that allows programs.
 */
export async function probeUtility(userland?: Userland): Promise<string | undefined> {
  using cleanup = new DisposableStack();
  let root: string;
  try {
    if ((await runIn("/", "true")).code !== 0) return undefined;
    root = mkdtempSync(join(tmpdir(), "kubun-doctor-"));
    cleanup.defer(() => rmSync(root, { recursive: true, force: true }));
    writeUserland(root, userland ?? userlandOfImage());
    checkAccess(join(root, "usr/bin/sh"), constants.X_OK);
  } catch {
    // Other checks name a missing unshare, Bun or shell.
    return undefined;
  }
  const { code, stderr } = await runIn(root, UTILITY, "/");
  return code === 0 ? undefined : stderr.trim() || `exit code ${code}`;
}
