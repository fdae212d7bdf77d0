// `kubun store snapshot status`: describes a snapshot in etcdutl's output formats.

import { formatBorderedTable } from "../../../platform/text-table.ts";
import { type SnapshotStatus, snapshotStatus } from "../../../store/backup/status.ts";
import { choice, command } from "../../model/flags.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { requireFileArgument, toFileUsageError } from "./arguments.ts";

const units = ["B", "kB", "MB", "GB", "TB", "PB"];

/** Bytes as etcd's tools print them: powers of 1000, one decimal below ten. */
function humanBytes(n: number): string {
  if (n < 10) return `${n} B`;
  const power = Math.min(Math.floor(Math.log10(n) / 3), units.length - 1);
  const value = Math.floor((n / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : value.toFixed(0)} ${units[power]}`;
}

const cellsOf = ({ hash, revision, totalKey, totalSize, version }: SnapshotStatus) => [
  hash.toString(16),
  String(revision),
  String(totalKey),
  humanBytes(totalSize),
  version,
];

const formats: Record<"simple" | "json" | "fields" | "table", (s: SnapshotStatus) => string> = {
  simple: (s) => cellsOf(s).join(", "),
  json: (s) => JSON.stringify(s),
  fields: ({ hash, revision, totalKey, totalSize, version }) =>
    [
      `"Hash" : ${hash}`,
      `"Revision" : ${revision}`,
      `"Keys" : ${totalKey}`,
      `"Size" : ${totalSize}`,
      `"Version" : ${version}`,
    ].join("\n"),
  table: (s) => formatBorderedTable(tableColumns.snapshotStatus, [cellsOf(s)], "right"),
};

const flags = {
  "write-out": {
    ...choice(["simple", "json", "fields", "table"], "simple", "output format"),
    short: "w",
  },
};

export default command({
  name: "store snapshot status",
  examples: [
    [
      "kubun etcd snapshot status backup.db --write-out table",
      "Verify a snapshot and show what it contains",
    ],
  ],
  usage: "FILE",
  flags,
  maxArguments: 1,
  async run(values, args) {
    const path = requireFileArgument("status", args);
    const { openSnapshot } = await import("../../../store/backup/file.ts");
    try {
      using file = openSnapshot(path);
      process.stdout.write(`${formats[values["write-out"]](snapshotStatus(file.db))}\n`);
    } catch (error) {
      throw toFileUsageError(path, error);
    }
  },
});
