// Whom a feature gate changes something for, so that one that is given to others is not
// passed over in silence.
import { allMessages } from "../schema.ts";
import { fieldName, keptFields } from "./fields.ts";
import { askedBy, unimplemented } from "./table.ts";

/** Gates of fields that a write loses while they are off. */
export function gatesOfFields(): Set<string> {
  const found = new Set<string>();
  for (const message of allMessages())
    for (const field of message.fields)
      if (field.featureGate && !(fieldName(message, field) in keptFields)) for (const gate of field.featureGate.split(",")) found.add(gate);
  return found;
}

/** Those of `given` that nobody in these components asks. */
export function unasked(components: readonly string[], given: readonly string[]): string[] {
  const own = new Set<string>(Object.entries(askedBy).flatMap(([name, gates]) => (components.includes(name) ? gates : [])));
  const fields = components.includes("apiserver") && given.length > 0 ? gatesOfFields().difference(unimplemented) : new Set();
  return given.filter((name) => !own.has(name) && !fields.has(name));
}
