// The steps of every CREATE and UPDATE, between authorization and storage.

import { nextTurn } from "../../platform/time/timers.ts";
import { isLargeWrite } from "../offload/weight.ts";
import { dedupeOwnersAfterAdmission, dedupeOwnersBeforeAdmission } from "./owner-references.ts";
import { shareUnchangedParts } from "./sharing.ts";
import type { Write } from "./steps.ts";
import * as steps from "./steps.ts";

const allocates = ({ resource, subresource }: Write): boolean =>
  !subresource && resource.strategy.allocationHook !== undefined;

/**
 * The last step for a kind that allocates, such as a Service. It runs after the allocation, because
 * policies and webhooks judge the IPs and ports too.
 */
export const validateAllocated = (write: Write): Promise<void> | undefined =>
  allocates(write) ? write.registry.admission.validate(write) : undefined;

export interface Step {
  readonly name: string;
  /** Describes the step's responsibility. */
  readonly description: string;
  /** Throws a StatusError to refuse the write. */
  run(write: Write): Promise<void> | void;
}

/** The steps in order. A new rule belongs in the first step whose description fits. */
export const pipeline: readonly Step[] = [
  {
    name: "identity",
    description:
      "Sets system metadata, such as the UID and timestamps, and checks the client's preconditions.",
    run: steps.setSystemFields,
  },
  {
    name: "owners",
    description: "Removes duplicate owner references from the request.",
    run: dedupeOwnersBeforeAdmission,
  },
  {
    name: "storage version",
    description: "Converts the object to its storage version.",
    run: steps.convertToStorageVersion,
  },
  {
    name: "field managers",
    description: "Updates managedFields. Fields that later steps set have no manager.",
    run: steps.updateManagedFields,
  },
  {
    name: "mutating admission",
    description: "Runs mutating admission plugins and webhooks (a plugin's `admit`).",
    run: (write) => write.registry.admission.admit(write),
  },
  {
    name: "owners again",
    description: "Removes duplicate owner references that a patch or a webhook added.",
    run: dedupeOwnersAfterAdmission,
  },
  {
    name: "guard",
    description:
      "Runs authorization checks that depend on the object's contents (a strategy's `authorizeWrite`).",
    run: steps.authorizeWrite,
  },
  {
    name: "strategy",
    description:
      "Resets fields that this request may not change, and sets derived ones (a strategy's `prepare…`).",
    run: steps.prepareWithStrategy,
  },
  {
    name: "feature gates",
    description: "Drops the fields of disabled features.",
    run: steps.dropDisabledFields,
  },
  {
    name: "sharing",
    description:
      "Replaces the unchanged parts with the stored ones, which later steps skip. These change only the metadata.",
    run: shareUnchangedParts,
  },
  {
    name: "generation",
    description: "Increments metadata.generation if the desired state changed.",
    run: steps.updateGeneration,
  },
  {
    name: "validation",
    description:
      "Validates the object and the update (a kind's `validate`), and collects warnings (its `warnings`).",
    run: steps.validation,
  },
  {
    name: "validating admission",
    description: "Runs validating admission plugins and webhooks (a plugin's `validate`).",
    run: (write) => (allocates(write) ? undefined : write.registry.admission.validate(write)),
  },
];

/** Runs all steps, after which the object is ready to be stored. */
export async function runWritePipeline(write: Write): Promise<void> {
  const { requestBody, isJsonPatch } = write.options;
  const followsBody = requestBody !== undefined && !isJsonPatch && !write.kind.schema.customShape;
  write.large = isLargeWrite(write.object, write.old, requestBody, followsBody);
  for (const step of pipeline) {
    const wait = step.run(write);
    if (wait) await wait;
    if (!write.large) continue;
    await nextTurn();
    write.context.markActive?.();
  }
}
