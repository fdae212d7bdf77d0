// The empty chain KUBE-IPTABLES-HINT, which upstream's kubelet creates in the table mangle. It tells
// other programs which backend of iptables to use (KEP-3178), and some wait until it exists.
import { Attributes, families } from "../../network/element-messages.ts";
import { readText } from "../../platform/files.ts";
import { applyNftBatch } from "../../platform/linux/nft-batch.ts";
import { kernelLacksNftables } from "../../platform/linux/nft-generation.ts";
import { logger } from "../../platform/log.ts";
import { runSync } from "../../platform/process.ts";
import { originalValues } from "./changes.ts";

const TABLE = "mangle";
const CHAIN = "KUBE-IPTABLES-HINT";

/** Message types of linux/netfilter/nf_tables.h. */
const messageTypes = {
  table: { create: 0, delete: 2 },
  chain: { create: 3, delete: 5 },
} as const;
const TABLE_ATTRIBUTE = 1;
const CHAIN_ATTRIBUTE = 3;
/** NLM_F_CREATE with NLM_F_EXCL fails if the object exists, and NLM_F_NONREC if it is not empty. */
const flags = { create: 0x600, delete: 0x100 } as const;

type Kind = keyof typeof messageTypes;
type Family = "ip" | "ip6";

/** Has a key such as "ip chain" for each object that was absent from the machine. */
const created = originalValues("iptables-hint.json");

/** Returns whether the kernel made the change. */
function apply(verb: keyof typeof flags, family: Family, kind: Kind, chain = CHAIN): boolean {
  const body = new Attributes(families[family]);
  body.text(TABLE_ATTRIBUTE, TABLE);
  if (kind === "chain") body.text(CHAIN_ATTRIBUTE, chain);
  const type = messageTypes[kind][verb];
  return applyNftBatch([{ type, flags: flags[verb], body: body.bytes }]) === undefined;
}

/** A built-in chain of iptables in the output of nft, if it has no rules and accepts everything. */
const EMPTY_BUILT_IN_CHAIN =
  /chain (PREROUTING|INPUT|FORWARD|OUTPUT|POSTROUTING) \{[^;]*; policy accept;\s*\}/g;

/** Deletes the table, unless another program uses it. */
function removeTable(family: Family): void {
  if (apply("delete", family, "table")) return;
  // A firewall that saves and restores all tables adds the built-in chains to each.
  const { stdout } = runSync(["nft", "list", "table", family, TABLE]);
  const rest = stdout.replaceAll(EMPTY_BUILT_IN_CHAIN, "");
  if (!/\{\s*\}\s*$/.test(rest) || rest.includes("chain ")) return;
  for (const [, chain] of stdout.matchAll(EMPTY_BUILT_IN_CHAIN))
    apply("delete", family, "chain", chain);
  apply("delete", family, "table");
}

/**
 * Creates the chain in this network namespace. Logs a failure.
 * @param isMachine whether the namespace outlives the cluster, so that `down` must undo the change
 */
export function addIptablesHint(hasIPv6: boolean, isMachine: boolean): void {
  // Other programs of a machine that uses the legacy backend would be misled.
  if (isMachine && readText("/proc/net/ip_tables_names")?.includes(TABLE)) return;
  try {
    for (const family of hasIPv6 ? (["ip", "ip6"] as const) : (["ip"] as const))
      for (const kind of ["table", "chain"] as const)
        if (apply("create", family, kind) && isMachine) created.add({ [`${family} ${kind}`]: "" });
  } catch (error) {
    logger("kubelet").warn(`Failed to create the chain ${CHAIN}`, { err: error });
  }
}

/** Deletes what `addIptablesHint` created on the machine, unless another program has added to it. */
export function removeIptablesHint(): void {
  const recorded = created.read();
  const mayExist = Object.keys(recorded).length > 0 && !kernelLacksNftables();
  for (const family of mayExist ? (["ip", "ip6"] as const) : []) {
    if (`${family} chain` in recorded) apply("delete", family, "chain");
    if (`${family} table` in recorded) removeTable(family);
  }
  created.clear();
}
