// Who reaches what: the manual's table, and what its words mean. It shares no code with kubun.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Machine } from "./generate.ts";

/** The table's columns and rows, in their order. */
const SOURCES = ["machine", "pod", "peer", "container", "allowed", "other"] as const;
const TARGETS = [
  "forwarded",
  "inside",
  "component",
  "published",
  "endpoint",
  "otherPort",
  "loopback",
  "otherNetwork",
] as const;

export type SourceKind = (typeof SOURCES)[number] | "guest";
export type TargetKind = (typeof TARGETS)[number] | "guest";

function readTable(): string[][] {
  const page = join(import.meta.dir, "../../../../docs/reference/networking.md");
  const section = readFileSync(page, "utf8").split("## Who reaches what")[1]!.split("\n## ")[0]!;
  const rows = section.split("\n").filter((line) => line.startsWith("|"));
  const cells = rows.slice(2).map((row) => row.split(/\s*\|\s*/).slice(2, -1));
  if (cells.length !== TARGETS.length || cells.some(({ length }) => length !== SOURCES.length))
    throw new Error(`the table in ${page} has other rows or columns than this test`);
  return cells;
}

const table = readTable();

export interface Moment {
  /** Whether the cluster runs, and has had time to follow the last change. */
  isServing: boolean;
  /** Whether the cluster has had the chance to see the machine's links and rules as they are. */
  isCurrent: boolean;
  /** Whether kubun's tables may be missing after a flush. */
  isFlushed: boolean;
}

/**
 * Whether a connection must succeed or must fail. Undefined if either may happen.
 * @param isListed whether a rule of the firewall admits this source to this port
 */
export function mustConnect(
  source: SourceKind,
  target: TargetKind,
  machine: Machine,
  { isServing, isCurrent, isFlushed }: Moment,
  isListed: boolean,
): boolean | undefined {
  const hasFirewall = machine.firewall !== "none";
  const onceServing = (isOpen: boolean) => (isOpen && !isServing ? undefined : isOpen);
  if (source === "guest" || target === "guest") {
    if (source !== target || (hasFirewall && machine.wasFilteringBridges)) return undefined;
    return isCurrent ? true : undefined;
  }
  const word = table[TARGETS.indexOf(target)]![SOURCES.indexOf(source)];
  // The manual states this limit: without the tables, a packet that another rule marks is not blocked.
  const mayAdmit = !hasFirewall || machine.admits !== "nobody";
  if (isFlushed && machine.marks && word !== "Firewall" && mayAdmit) return undefined;
  switch (word) {
    case "Yes":
      return onceServing(true);
    case "No":
      return false;
    case "Firewall":
      return onceServing(!hasFirewall || isListed);
    case "Router":
      return onceServing(machine.wasForwarding && !hasFirewall);
    case "NAT":
      return isCurrent ? true : undefined;
    default:
      throw new Error(`the manual's table has the unknown word ${word}`);
  }
}
