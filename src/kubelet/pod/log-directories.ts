// Pod log directories, named NAMESPACE_NAME_UID. Other kubelets may share the parent directory.
import { join } from "node:path";
import { readdirOrEmpty } from "../../platform/files.ts";
import { removeTree } from "../../platform/remove-tree.ts";

export async function removeLogs(podLogsDir: string, uids: readonly string[]): Promise<void> {
  const own = new Set(uids);
  const names = (await readdirOrEmpty(podLogsDir)).filter((name) =>
    own.has(name.slice(name.lastIndexOf("_") + 1)),
  );
  await Promise.all(names.map((name) => removeTree(join(podLogsDir, name))));
}
