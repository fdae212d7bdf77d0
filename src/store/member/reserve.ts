// Decides which writes may use what is left of the WAL's reserve while the disk is full. Those that
// lead out of that state get the most: a Kubernetes object is deleted by a few updates, and a delete.
import type { Command } from "../model/command.ts";
import { keyText } from "../mvcc/key.ts";
import type { Mvcc } from "../mvcc/mvcc.ts";
import { putsOf } from "../mvcc/txn.ts";

/** The shares of the reserve that a write must leave. */
const KEPT_FROM_NEW_KEYS = 1 / 2;
const KEPT_FROM_UPDATES = 1 / 8;

/** @param shareLeft of the reserve after this command, from 0 to 1 */
export function mayUseReserve(
  command: Command,
  shareLeft: number,
  mvcc: Pick<Mvcc, "get">,
): boolean {
  if (shareLeft >= KEPT_FROM_NEW_KEYS) return true;
  if (command.type === "leaseGrant") return shareLeft >= KEPT_FROM_UPDATES;
  if (command.type !== "txn") return true;
  return putsOf(command).every(
    ({ key }) => shareLeft >= KEPT_FROM_UPDATES && mvcc.get(keyText(key)) !== undefined,
  );
}
