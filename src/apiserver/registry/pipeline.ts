// The steps of every CREATE and UPDATE, between authorization and storage.
import { setImmediate as nextTurn } from "node:timers/promises";
import { isLarge } from "../offload/weight.ts";
import { dedupeAdmitted, dedupeSent } from "./owner-references.ts";
import type { Write } from "./steps.ts";
import * as steps from "./steps.ts";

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
      "What only the server says of an object, such as its UID and times, and whether the client means the object that is stored.",
    run: steps.identity,
  },
  { name: "owners", description: "An owner that the client names twice is named once.", run: dedupeSent },
  { name: "storage version", description: "The object becomes the version of its kind that the store holds.", run: steps.storageVersion },
  {
    name: "field managers",
    description: "Who set which fields. What later steps fill in is nobody's.",
    run: steps.fieldManagers,
  },
  {
    name: "mutating admission",
    description: "What the cluster's own settings and objects, and its webhooks, change in an object (a plugin's `admit`).",
    run: (write) => write.registry.admission.admit(write),
  },
  { name: "owners again", description: "The same, for what a patch or a webhook has added.", run: dedupeAdmitted },
  {
    name: "guard",
    description: "Whether the user may, where that depends on what is in the object (a strategy's `guard`).",
    run: steps.guard,
  },
  {
    name: "strategy",
    description: "What the kind lets this request change, and what follows from it (a strategy's `prepare…`).",
    run: steps.strategy,
  },
  { name: "feature gates", description: "Fields of features that are off are left out.", run: steps.featureGates },
  { name: "generation", description: "Counts the changes of what the kind wants counted.", run: steps.generation },
  {
    name: "validation",
    description:
      "Whether the object is well formed, by itself and beside the stored one (a kind's `validate`), and what may not do what its author wants (its `warnings`).",
    run: steps.validation,
  },
  {
    name: "validating admission",
    description: "What the cluster refuses of well-formed objects: the last word before the store (a plugin's `validate`).",
    run: (write) => write.registry.admission.validate(write),
  },
];

/** Runs all steps, after which the object is ready to be stored. */
export async function run(write: Write): Promise<void> {
  write.large = isLarge(write.object) || isLarge(write.old) || isLarge(write.options.sent);
  for (const step of pipeline) {
    const wait = step.run(write);
    if (wait) await wait;
    if (!write.large) continue;
    await nextTurn();
    write.context.resumed?.();
  }
}
