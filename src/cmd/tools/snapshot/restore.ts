// `kubun store snapshot restore`: imports an etcd snapshot, with etcdutl's flags.

import { DEFAULT_PEER_URL } from "../../../store/member/cluster-options.ts";
import { storeOptions } from "../../../store/member/settings.ts";
import { guardAgainstUpstream } from "../../../store/member/upstream-guard.ts";
import { BootstrapError } from "../../../store/membership/bootstrap.ts";
import { bool, command, integer, list, optionalText, text, UsageError } from "../../model/flags.ts";
import { requireFileArgument, toFileUsageError } from "./arguments.ts";

const flags = {
  "data-dir": optionalText("DIR", "data directory to create (default: NAME.etcd)"),
  name: storeOptions.name,
  "initial-cluster": optionalText(
    "NAME=URL,...",
    "all members of the restored cluster (default: NAME=http://localhost:2380)",
  ),
  "initial-cluster-token": text(
    "TOKEN",
    "etcd-cluster",
    "token that distinguishes clusters restored from the same snapshot",
  ),
  "initial-advertise-peer-urls": list(
    "URLS",
    [],
    "peer URLs of this member (default: http://localhost:2380)",
  ),
  "bump-revision": integer(
    "N",
    0,
    "increase the revision by N, so that it exceeds any that clients have seen since the snapshot",
  ),
  "mark-compacted": bool(
    false,
    "mark all revisions before the increased one as compacted; required with --bump-revision",
  ),
  "skip-hash-check": bool(
    false,
    "accept a file without an integrity hash, such as a copy of etcd's member/snap/db",
  ),
};

export default command({
  name: "store snapshot restore",
  progressMessage: "restoring the snapshot",
  summary: "Creates an etcd data directory from a snapshot of kubun or of upstream etcd",
  examples: [
    [
      "kubun etcd snapshot restore backup.db --data-dir /var/lib/etcd",
      "Restore a snapshot into a new data directory",
    ],
  ],
  usage: "FILE",
  flags,
  maxArguments: 1,
  async run(values, args) {
    const path = requireFileArgument("restore", args);
    const { name } = values;
    // The revisions between the snapshot's and the new one no longer exist, so clients must relist.
    if (values["mark-compacted"] !== values["bump-revision"] > 0)
      throw new UsageError("--mark-compacted required if --bump-revision > 0, and not without it");
    const dataDir = values["data-dir"] ?? `${name}.etcd`;
    const { restoreSnapshot } = await import("../../../store/backup/restore.ts");
    try {
      const urls = values["initial-advertise-peer-urls"];
      const restored = await restoreSnapshot(path, {
        dataDir,
        name,
        initialCluster: values["initial-cluster"] ?? `${name}=${DEFAULT_PEER_URL}`,
        initialClusterToken: values["initial-cluster-token"],
        initialAdvertisePeerUrls: urls.length > 0 ? urls : [DEFAULT_PEER_URL],
        bumpRevision: values["bump-revision"],
        skipHashCheck: values["skip-hash-check"],
      });
      guardAgainstUpstream(dataDir);
      const ids = `cluster ${restored.clusterId.toString(16)}, member ${restored.memberId.toString(16)}`;
      process.stdout.write(
        `Restored ${restored.keys} keys at revision ${restored.revision} to ${dataDir} (${ids})\n`,
      );
    } catch (error) {
      if (error instanceof BootstrapError) throw new UsageError(error.message);
      throw toFileUsageError(path, error);
    }
  },
});
