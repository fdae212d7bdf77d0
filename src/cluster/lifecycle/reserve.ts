// Carries out the action "reserve".

import { isDeepStrictEqual } from "node:util";
import { allocate, type Wanted } from "../facts/allocation.ts";
import { lockNetworkAllocation, recordClusterAllocation } from "../machine/neighbours.ts";
import { alreadyStartingError, type DataDir } from "../model/data-dir.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { encodeValues, pickSpec } from "../model/spec-values.ts";
import { sudoUser } from "../model/user.ts";
import { changeOwner } from "./change-owner.ts";

/**
 * Allocates the CIDRs and port again, now under the machine's lock, and records them so that other
 * clusters avoid them. A new cluster's record gets only its fixed settings, and the request in case
 * the start is interrupted.
 * @param given that request, with absolute paths
 */
export function reserve(dir: DataDir, wanted: Wanted, given: SpecValues): ResolvedSpec {
  const { stored, request } = wanted;
  using _ = lockNetworkAllocation();
  if (!stored && dir.read()) throw alreadyStartingError(dir);
  const { networkNotes, portNotes, ...allocated } = allocate(dir, wanted);
  const spec = { ...wanted.spec, ...allocated };
  const notes = [...networkNotes, ...portNotes];
  // Naming root removes the owner.
  const newOwner = request.owner ?? sudoUser();
  const owner = newOwner?.uid === 0 ? undefined : (newOwner ?? stored?.owner);
  const fixed = pickSpec(spec, ({ change }) => change !== "restart");
  const operation = { kind: "create", request: encodeValues(given) } as const;
  const cluster = stored ?? dir.create({ ...fixed, owner, operation });
  if (!isDeepStrictEqual(owner, cluster.owner)) notes.push(...changeOwner(dir, dir.read()!, owner));
  if (spec.runtime !== "none") recordClusterAllocation(dir.path, { ...cluster, ...spec });
  for (const note of notes) process.stdout.write(`${note}\n`);
  return spec;
}
