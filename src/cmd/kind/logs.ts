// `kind export logs`
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { isRunning } from "../../cluster/model/data-dir.ts";
import { makeDirectories, sudoUser } from "../../cluster/model/owner.ts";
import { writeArtifacts } from "../../cluster/temporary/artifacts.ts";
import { existingCluster, nameFlag, subcommand } from "./flags.ts";
import { log, printLines } from "./log.ts";

export const logs = subcommand({
  description: "By default, DIR is a new temporary directory.",
  usage: "[DIR]",
  maxArguments: 1,
  flags: { name: nameFlag },
  async run(values, [chosenDir]) {
    const { name, dir, cluster } = existingCluster(values.name);
    const output = chosenDir ?? mkdtempSync(join(tmpdir(), "kind-logs-"));
    makeDirectories(resolve(output), sudoUser());
    log(`Exporting logs for cluster "${name}" to:`);
    printLines([output]);
    await writeArtifacts({ dataDir: dir.path, kubeconfig: dir.file("admin.kubeconfig") }, output, isRunning(cluster));
  },
});
