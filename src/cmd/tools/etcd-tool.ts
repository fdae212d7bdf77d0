// Stands in for the snapshot commands of etcdctl and etcdutl, on a node that lacks those programs.
import { readdirOrEmpty } from "../../platform/files.ts";
import { command, parseFlags, UsageError } from "../model/flags.ts";
import { printLine } from "../model/stand-in.ts";
import restore from "./snapshot/restore.ts";
import save from "./snapshot/save.ts";
import status from "./snapshot/status.ts";

const ABOUT =
  "kubun stands in for etcdctl and etcdutl, and has only 'snapshot save', 'snapshot restore' and 'snapshot status'. For other commands, install the originals";

const commands = new Map(Object.entries({ save, restore, status }));

/** etcdctl takes each flag from a variable too, such as ETCDCTL_CACERT. */
function environmentFlags(names: readonly string[]): string[] {
  return names.flatMap((name) => {
    const value = process.env[`ETCDCTL_${name.toUpperCase().replaceAll("-", "_")}`];
    return value ? `--${name}=${value}` : [];
  });
}

export default command({
  name: "etcd-tool",
  description: `${ABOUT}.`,
  usage: "snapshot COMMAND FILE",
  examples: [["kubun etcd-tool snapshot status backup.db", "Describe a snapshot"]],
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: "flags too",
  flags: {},
  async run(_, words) {
    // Flags may come before the command.
    const at = words.indexOf("snapshot");
    const chosen = commands.get(words[at + 1] ?? "");
    if (at < 0 || !chosen) throw new UsageError(ABOUT);
    const argv = environmentFlags(Object.keys(chosen.flags));
    const { values, args, given, help } = parseFlags(chosen, [...argv, ...words.toSpliced(at, 2)]);
    if (help) return printLine(`Flags: --${Object.keys(chosen.flags).join(", --")}`);
    if (chosen === restore) {
      const dir = String(values["data-dir"] ?? `${values.name}.etcd`);
      if ((await readdirOrEmpty(dir)).length > 0)
        throw new Error(`data-dir "${dir}" not empty or could not be read`);
      // Procedures move this directory, in which upstream has its files.
      values["data-dir"] = `${dir}/member`;
    }
    if (values.cacert && !String(values.endpoints).includes("://"))
      values.endpoints = `https://${values.endpoints}`;
    return chosen.run(values, args, given);
  },
});
