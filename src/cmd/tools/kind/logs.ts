// `kind export logs`
import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { artifactNames, writeArtifacts } from "../../../cluster/lifecycle/temporary/artifacts.ts";
import { isRunning } from "../../../cluster/model/data-dir.ts";
import { chownTree, makeDirectories, sudoUser } from "../../../cluster/model/owner.ts";
import { exportLogsWithSudo } from "../../../kind/clusters/lifecycle.ts";
import { existingCluster, nameFlag, subcommand } from "./flags.ts";
import { log, printLines } from "./log.ts";

export const logs = subcommand({
  description: "By default, DIR is a new temporary directory.",
  usage: "[DIR]",
  maxArguments: 1,
  flags: { name: nameFlag },
  async run(values, [chosenDir]) {
    const found = existingCluster(values.name);
    const { name, dir, cluster } = found;
    const output = chosenDir ?? mkdtempSync(join(tmpdir(), "kind-logs-"));
    makeDirectories(resolve(output), sudoUser());
    log(`Exporting logs for cluster "${name}" to:`);
    printLines([output]);
    if (await exportLogsWithSudo(found, resolve(output))) return;
    // The files have every ConfigMap and each pod's variables.
    process.umask(0o077);
    await writeArtifacts(
      { dataDir: dir.path, kubeconfig: dir.file("admin.kubeconfig") },
      output,
      isRunning(cluster),
    );
    for (const path of artifactNames.map((entry) => join(output, entry)))
      if (existsSync(path)) await chownTree(path, sudoUser());
  },
});
