// The shell line that `up` prints to point clients at the cluster.
import { rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { shellQuote } from "../../../platform/shell-word.ts";

/**
 * The line that sets KUBECONFIG. Clients split the variable at colons, so for a
 * file whose path has one, a link in the run directory takes its place.
 */
export function kubeconfigHint(file: string, runDir: string): string {
  let path = file;
  if (file.includes(":")) {
    path = join(runDir, "kubeconfig");
    rmSync(path, { force: true });
    symlinkSync(file, path);
  }
  return `\nexport KUBECONFIG=${shellQuote(path)}\n`;
}
