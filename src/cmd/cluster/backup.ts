import { rmSync } from "node:fs";
import { dirname } from "node:path";
import { encodeArchive } from "../../backup/archive.ts";
import { leavingRoom } from "../../backup/disk-room.ts";
import { nextBackupName, openLocation } from "../../backup/location.ts";
import { writeNamedBackup } from "../../backup/named-file.ts";
import { guardPauses } from "../../backup/pause.ts";
import { pruneBackups } from "../../backup/prune.ts";
import { readRestorableState } from "../../backup/read-state.ts";
import type { BackupPart } from "../../backup/state.ts";
import { Summary } from "../../backup/summary.ts";
import { type IncompleteBackup, readIncompleteBackup } from "../../cluster/health/backups.ts";
import { settle } from "../../cluster/lifecycle/settle.ts";
import { isS3, s3Config } from "../../cluster/model/backup-settings.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { INCOMPLETE_BACKUP_FILE } from "../../cluster/model/layout.ts";
import { isRoot } from "../../cluster/model/owner.ts";
import { ignoreSystemError } from "../../cluster/model/state-dir.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { writeAtomic } from "../../platform/files.ts";
import { printAll } from "../../platform/output.ts";
import { standardInput } from "../../platform/runtime/stdin.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { bool, command, integer, list, optionalText, UsageError } from "../model/flags.ts";
import { interruptible } from "../model/interruptible.ts";
import { runAsMappedRoot } from "../model/mapped-root.ts";

const note = (line: string): void => void process.stderr.write(`${line}\n`);

/** Lets `status` report a backup that lacks volumes or images, until one is complete. */
function recordOutcome(dir: DataDir, incomplete: IncompleteBackup | undefined): void {
  try {
    if (incomplete) writeAtomic(dir.file(INCOMPLETE_BACKUP_FILE), JSON.stringify(incomplete));
    else rmSync(dir.file(INCOMPLETE_BACKUP_FILE), { force: true });
  } catch (error) {
    // A full or read-only disk may still be backed up.
    ignoreSystemError(error);
  }
}

async function serve(nodeDir: string): Promise<number> {
  const { serveNodeCall } = await import("../../backup/node-calls.ts");
  const call = JSON.parse(Buffer.concat(await Array.fromAsync(standardInput())).toString());
  return (await printAll(serveNodeCall(nodeDir, call))) ? 0 : 1;
}

export default command({
  name: "backup",
  progressMessage: "backing up the cluster",
  usage: "FILE",
  description:
    "FILE may be an s3:// URL, or - for standard output. The backup that it replaces is kept as FILE.previous. In a directory, or after a trailing slash, the file is named after the time.",
  examples: [
    [
      "kubun backup dev.backup --name dev",
      "Back up the cluster dev with its volumes and local images",
    ],
    [
      "kubun backup s3://backups/dev/ --s3-config s3.env --keep 7",
      "Add a backup to a bucket, and keep the newest seven",
    ],
  ],
  flags: {
    ...clusterFlags,
    volumes: bool(
      true,
      "include all machines' volumes of the default StorageClass, whose pods are paused briefly",
    ),
    images: bool(
      true,
      "include the images that were built, loaded or imported, or pushed to --registry",
    ),
    keep: integer(
      "N",
      0,
      "in a directory, keep only the newest N complete backups of this cluster; others are counted apart, and 0 keeps all",
    ),
    "s3-config": s3Config,
    // Set for the process that resumes paused containers if the backup is killed.
    guard: { ...list("DIR", [], ""), hidden: true },
    // Set for the process that answers a backup or restore on another machine.
    serve: { ...optionalText("DIR", ""), hidden: true },
  },
  maxArguments: 1,
  async run(values, [target]) {
    if (values.guard.length > 0) return await guardPauses(values.guard);
    if (values.serve) return await serve(values.serve);
    if (!target) throw new UsageError("backup needs a file to write: kubun backup FILE");
    if (target === "-" && process.stdout.isTTY)
      throw new UsageError("a backup is not written to a terminal: redirect it, or name a file");
    const { dir, cluster: found } = await findCluster(values);
    if (found.worker)
      throw new UsageError(
        "this machine is a worker node: back up the cluster on a control plane's machine, which also saves this node's volumes",
      );
    if (found.owner && !isRoot()) throw needsRoot("only root can read this cluster's keys");
    checkMayChange(found);
    await settle(dir, { kind: "copy-from" }, note);
    if (found.rootless && !isRoot()) return runAsMappedRoot(process.argv.slice(2), values.lock!);
    const cluster = dir.read() ?? found;
    let summary = new Summary();
    const { volumes, images } = values;
    const read = (): AsyncGenerator<BackupPart> => {
      summary = new Summary();
      return summary.count(readRestorableState(dir, cluster, { volumes, images, note }));
    };
    let file = "on standard output";
    if (target === "-") {
      if (!(await printAll(interruptible(encodeArchive(read()))))) return 1;
    } else {
      const { location, name: given } = openLocation(target, values["s3-config"], true);
      if (given && values.keep > 0)
        throw new UsageError("--keep needs a directory, or a URL that ends with a slash");
      const name = given ?? (await nextBackupName(location, cluster));
      const directory = dirname(location.displayPath(name));
      const content = (): AsyncIterable<Uint8Array> =>
        interruptible(
          encodeArchive(isS3(target) ? read() : leavingRoom(read(), directory, dir.path)),
        );
      const backup = { clusterId: cluster.id, content, contents: () => summary.contents };
      if (!given) await location.write(name, content());
      file = location.displayPath(
        given ? await writeNamedBackup(location, name, backup, note) : name,
      );
      process.stdout.write(`Saved ${summary.describe()} to ${file}\n`);
      if (values.keep > 0) await pruneBackups(location, cluster, name, values.keep, note);
    }
    for (const line of summary.backupNotes()) note(line);
    const missing = summary.describeMissing();
    const outcome = missing === undefined ? undefined : { file, missing, hasVolumes: volumes };
    // One without volumes says nothing of an earlier one's.
    if (volumes || (images && !readIncompleteBackup(dir)?.hasVolumes)) recordOutcome(dir, outcome);
    if (missing) {
      const remedy =
        summary.contents.missing.size === 0
          ? "remove the machine, or leave images out with --images=false"
          : "delete the PersistentVolumeClaim, or leave volumes out with --volumes=false";
      throw new Error(`the backup lacks ${missing}. Fix that, ${remedy}`);
    }
    return 0;
  },
});
