// `kubun hosts netem`: adds latency, packet loss or a rate limit, like tc's netem.
import { type Shaping, withShaping } from "../../../cluster/machine/hosts/faults.ts";
import { changeFaults } from "../../../cluster/machine/hosts/hosts.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command, duration, type Flag, UsageError } from "../../model/flags.ts";
import { findHosts, hostNames, parseHostList } from "./arguments.ts";

const percent: Flag<number> = {
  placeholder: "PERCENT",
  fallback: 0,
  help: "percentage of outgoing packets to drop, such as 5%",
  parse: (s) => {
    const value = Number(s.replace(/%$/, ""));
    if (!/^\d+(\.\d+)?%?$/.test(s) || value > 100)
      throw new Error('must be a percentage, such as "5%" or "0.1%"');
    return value;
  },
};

const prefixes: Record<string, number> = { "": 1, k: 1e3, m: 1e6, g: 1e9 };

/**
 * Bits per second in tc's syntax. Its byte units are rejected because they are easily mistaken for
 * bits.
 */
const rate: Flag<number> = {
  placeholder: "RATE",
  fallback: 0,
  help: "rate limit per host in bits per second, such as 10mbit",
  parse: (s) => {
    const [, number, prefix] = /^(\d+(?:\.\d+)?)([kmg]?)bit$/i.exec(s) ?? [];
    const value = Math.round(Number(number) * prefixes[prefix?.toLowerCase() ?? ""]!);
    if (!(value >= 1000)) throw new Error('must be a rate of 1kbit or more, such as "10mbit"');
    return value;
  },
};

const flags = {
  ...clusterFlags,
  delay: duration(0, "latency to add to outgoing packets, such as 100ms"),
  jitter: duration(0, "random variation of --delay, such as 10ms"),
  loss: percent,
  rate,
};

export default command({
  name: "hosts netem",
  summary:
    "Adds latency, packet loss or a rate limit to hosts, until the next 'hosts netem' or 'hosts heal'",
  examples: [
    [
      "kubun hosts netem HOST --delay 100ms --loss 5%",
      "Add latency and packet loss to a host from 'kubun hosts list'",
    ],
  ],
  usage: "HOST[,HOST...]",
  flags,
  maxArguments: 1,
  validArgs: hostNames,
  async run(values, [list = ""]) {
    const { delay, jitter, loss, rate } = values;
    const shaping: Shaping = { delay, jitter, loss, rate };
    const { cluster, hosts } = await findHosts(values);
    const affected = parseHostList(list, hosts);
    if (jitter > 0 && delay === 0) throw new UsageError("--jitter has no effect without --delay");
    if (delay + loss + rate === 0)
      throw new UsageError("at least one of --delay, --loss and --rate is required");
    const indexes = affected.map((h) => h.index);
    await changeFaults(cluster, (faults) => withShaping(faults, indexes, shaping));
  },
});
