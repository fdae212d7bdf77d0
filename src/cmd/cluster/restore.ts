// `kubun restore`: makes a cluster out of a backup.

import { statSync } from "node:fs";
import { decodeArchive } from "../../backup/archive.ts";
import { isSnapshot, stateOfSnapshot } from "../../backup/from-snapshot.ts";
import { openLocation } from "../../backup/location.ts";
import { shareFlag } from "../../backup/share-flag.ts";
import type { BackupHeader, BackupPart } from "../../backup/state.ts";
import { Summary } from "../../backup/summary.ts";
import { writeState } from "../../backup/write-state.ts";
import { isS3, s3Config } from "../../cluster/model/backup-settings.ts";
import { needsRootToRun } from "../../cluster/model/cluster-file.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { parseCidrPair } from "../../cluster/model/dual-stack.ts";
import { isRoot } from "../../cluster/model/owner.ts";
import { startRemedy, storedCluster } from "../../cluster/model/remedy.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { kubernetesVersionLabel } from "../../cluster/model/title.ts";
import { standardInput } from "../../platform/runtime/stdin.ts";
import { clusterNameFlag, lockClusterToStart } from "../model/find-cluster.ts";
import { bool, command, type Flag, optionalText, UsageError } from "../model/flags.ts";
import { interruptible } from "../model/interruptible.ts";
import { runAsMappedRoot } from "../model/mapped-root.ts";

const cidr = (help: string): Flag<string | undefined> => ({
  ...optionalText(
    "CIDR",
    `${help} (default: that of the backup, or a free one if this machine uses it)`,
  ),
  parse: (text) => parseCidrPair(text) && text,
});

async function startsAsSnapshot(bytes: AsyncIterable<Uint8Array>): Promise<boolean> {
  for await (const start of bytes) return isSnapshot(start);
  return false;
}

async function open(
  source: string,
  configFile: string | undefined,
  files: string | undefined,
  note: (line: string) => void,
  waits?: AbortController,
): Promise<AsyncIterable<BackupPart>> {
  if (source === "-") return decodeArchive(interruptible(standardInput(), waits), "standard input");
  const { location, name } = openLocation(source, configFile);
  if (!name) {
    const all = (await location.list()).filter((file) => file.endsWith(".backup")).sort();
    throw new UsageError(
      `${source} is a directory; ${all.length > 0 ? `name one of its backups:\n  ${all.map(location.displayPath).join("\n  ")}` : "it has no backups"}`,
    );
  }
  if (!isS3(source) && statSync(source).isFile() && (await startsAsSnapshot(location.read(name))))
    return stateOfSnapshot(source, files, note);
  if (files !== undefined)
    throw new UsageError(
      `--files is for an etcd snapshot in a local file, and ${source} is not one`,
    );
  return decodeArchive(interruptible(location.read(name), waits), source);
}

/** Only root of a user namespace can give a rootless cluster's files their owners. */
class NeedsMappedRoot extends Error {}

function checkHeader({ cluster }: BackupHeader, source: string): void {
  if (isRoot() || !needsRootToRun(cluster)) return;
  if (!cluster.rootless) throw needsRoot("the cluster in this backup needs root");
  if (source === "-" || (!isS3(source) && !statSync(source).isFile()))
    throw new UsageError(
      "a rootless cluster can't be restored from a pipe: name its backup's file",
    );
  throw new NeedsMappedRoot();
}

async function deliver(dir: DataDir): Promise<void> {
  const { RunningCluster } = await import("../../backup/running-cluster.ts");
  const { deliverWaitingVolumes } = await import("../../backup/delivery/deliver.ts");
  using running = await RunningCluster.connect(dir, dir.readActive()!);
  await deliverWaitingVolumes(running, (line) => void process.stdout.write(`${line}\n`));
}

export default command({
  name: "restore",
  progressMessage: "restoring the cluster",
  usage: "FILE [TYPE/NAME...]",
  description:
    "FILE may be an s3:// URL, - for standard input, or an etcd snapshot. An existing cluster is never overwritten. With --namespace, a deleted namespace comes back whole. One that exists gets the named objects with what they need; without names, the command lists what it lacks.",
  examples: [
    [
      "kubun restore dev.backup --name dev",
      "Restore a backup as the cluster dev; 'kubun up --name dev' then starts it",
    ],
    [
      "kubun restore dev.backup --name dev --namespace shop",
      "Bring back the deleted namespace shop in the running cluster dev",
    ],
    [
      "kubun restore dev.backup --name dev --namespace shop pvc/data",
      "Bring back one deleted PVC with its data",
    ],
    [
      "kubun restore cluster.db --files saved --name dev",
      "Restore an etcd snapshot, with pki/ and cluster.json from the directory saved",
    ],
  ],
  flags: {
    name: clusterNameFlag("name of the new cluster, or with --namespace of the running one"),
    namespace: {
      ...optionalText(
        "NAME",
        "restore only this namespace, with its volumes and images, into a running cluster",
      ),
      short: "n",
    },
    all: bool(false, "with --namespace: restore every object that an existing namespace lacks"),
    "dry-run": bool(false, "with --namespace: list what would be restored, and change nothing"),
    "data-dir": optionalText(
      "DIR",
      "data directory of the new cluster, which must be empty (default: .kubun, unless there is a name)",
    ),
    "pod-cidr": cidr("CIDR of pod IPs"),
    "service-cidr": cidr("CIDR of Service cluster IPs"),
    "empty-volumes": bool(
      false,
      "start the volumes that the backup lacks empty, instead of holding their pods back",
    ),
    share: shareFlag,
    files: optionalText(
      "DIR",
      "with an etcd snapshot: directory with copies of the cluster's pki/, cluster.json and node/volumes/",
    ),
    "s3-config": s3Config,
    // Set for the process that gives a restored cluster's volumes to the nodes of other machines.
    deliver: { ...bool(false, ""), hidden: true },
  },
  maxArguments: Number.POSITIVE_INFINITY,
  async run(values, [source, ...objects]) {
    if (values.deliver) return await deliver(new DataDir(values["data-dir"]!));
    if (!source)
      throw new UsageError("restore needs a backup to read: kubun restore FILE --name NAME");
    if (values.namespace !== undefined) {
      const other = (["pod-cidr", "service-cidr"] as const).find((flag) => values[flag]);
      if (other)
        throw new UsageError(`--${other} is for a new cluster, and can't be used with --namespace`);
      const { restoreIntoCluster } = await import("./restore-namespace.ts");
      const backup = (waits: AbortController) =>
        open(source, values["s3-config"], values.files, () => {}, waits);
      return await restoreIntoCluster(backup, values, {
        name: values.namespace,
        objects,
        all: values.all,
        dryRun: values["dry-run"],
        share: values.share,
        emptyVolumes: values["empty-volumes"],
      });
    }
    const extra = objects[0] ?? (values.all ? "--all" : values["dry-run"] && "--dry-run");
    if (extra) throw new UsageError(`${extra} needs --namespace`);
    const { dir, name } = await lockClusterToStart(values);
    const notes: string[] = [];
    const note = (line: string) => void notes.push(line);
    const summary = new Summary();
    const parts = summary.count(await open(source, values["s3-config"], values.files, note));
    const emptyVolumes = values["empty-volumes"];
    try {
      await writeState(parts, dir, {
        name,
        podCidr: values["pod-cidr"],
        serviceCidr: values["service-cidr"],
        emptyVolumes,
        share: values.share,
        checkHeader: (header) => checkHeader(header, source),
        note,
      });
    } catch (error) {
      if (error instanceof NeedsMappedRoot)
        return await runAsMappedRoot(process.argv.slice(2), values.lock!);
      throw error;
    }
    const lines = [
      `Restored ${summary.describe()} to ${dir.path}`,
      ...notes,
      ...summary.restoreNotes(emptyVolumes),
      `Start the cluster with ${startRemedy(dir)}. It has ${kubernetesVersionLabel(storedCluster(dir))}.`,
    ];
    process.stdout.write(`${lines.join("\n")}\n`);
    return 0;
  },
});
