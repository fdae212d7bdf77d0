// Stands in for journalctl on an isolated node, whose components write to a file.
import { loggersOf } from "../../cluster/logs/components.ts";
import { readLogs } from "../../cluster/logs/read.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { NODE_LOG_VARIABLE } from "../../cluster/node/kubelet-socket.ts";
import { command, UsageError } from "../model/flags.ts";
import { printLine } from "../model/stand-in.ts";
import { parseJournalQuery } from "./journalctl/query.ts";

export default command({
  name: "journalctl",
  description: "Prints the node's log. It has --unit, --lines, --since, --follow and --reverse.",
  usage: "[OPTION...]",
  examples: [["kubun journalctl -u kubelet -n 20", "Print the kubelet's last lines"]],
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: "flags too",
  flags: {},
  async run(_, args) {
    const file = process.env[NODE_LOG_VARIABLE];
    if (!file) throw new UsageError(`this command runs only in a node: use ${remedy("logs")}`);
    const { units, follows, isReversed, ...range } = parseJournalQuery(args, Date.now());
    const lines = readLogs([`${file}.1`, file], {
      ...range,
      loggers: units?.flatMap((unit) => loggersOf(unit) ?? []),
      followUntil: follows ? new AbortController().signal : undefined,
      format: ({ text }) => text,
    });
    let isEmpty = true;
    for await (const line of isReversed ? (await Array.fromAsync(lines)).reverse() : lines) {
      printLine(line);
      isEmpty = false;
    }
    if (isEmpty) printLine("-- No entries --");
  },
});
