// What crictl's commands share: the connection, and the flags that select containers and pods.
import type { Cri } from "../../../kubelet/cri/client.ts";
import { bool, type FlagValues, integer, list, text, UsageError } from "../../model/flags.ts";
import { subcommandOf, withShort } from "../../model/stand-in.ts";

/** Opens the connection, so that --help and a wrong flag need no runtime. */
export type Connect = () => Promise<Cri>;

export const subcommand = subcommandOf<Connect>();

export const selectionFlags = {
  id: text("ID", "", "only this ID"),
  name: text("REGEXP", "", "only those whose name matches"),
  namespace: text("REGEXP", "", "only those whose namespace matches"),
  state: withShort("s", text("STATE", "", "only those in this state")),
  label: list("KEY=VALUE", [], "only those with this label"),
  latest: withShort("l", bool(false, "only the newest")),
  last: withShort("n", integer("N", 0, "only the N newest")),
};

export type Selection = FlagValues<typeof selectionFlags>;

export function labelSelectorOf({ label }: Selection): Record<string, string> {
  const entries = label.map((pair) => {
    const at = pair.indexOf("=");
    if (at < 0) throw new UsageError(`--label ${pair}: labels should be key=value`);
    return [pair.slice(0, at), pair.slice(at + 1)];
  });
  return Object.fromEntries(entries);
}

export const matches = (pattern: string, value = ""): boolean => new RegExp(pattern).test(value);

/** Sorts the newest first, and applies --latest and --last. */
export function newest<T extends { createdAt: bigint }>(items: T[], selection: Selection): T[] {
  const sorted = items.toSorted((a, b) => Number(b.createdAt - a.createdAt));
  const count = selection.last || (selection.latest ? 1 : sorted.length);
  return sorted.slice(0, count);
}

/** Returns the full ID that begins with `prefix`. Not every runtime accepts a short one. */
export function completeId(prefix: string, items: readonly { id: string }[], what: string): string {
  const found = items.filter(({ id }) => prefix !== "" && id.startsWith(prefix));
  if (found.length > 1)
    throw new Error(`more than one ${what} has an ID that begins with ${prefix}`);
  if (!found[0]) throw new Error(`${what} "${prefix}" not found`);
  return found[0].id;
}
