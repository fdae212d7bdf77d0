// Finds feature gates that have no effect on the components that they were passed to, so that they
// can be reported.
import { allMessages } from "../schema.ts";
import { fieldName, keptFields } from "./fields.ts";
import { gatesByComponent, unimplementedGates } from "./table.ts";

/** The gates that guard API fields. */
export function gatesOfFields(): Set<string> {
  const found = new Set<string>();
  for (const message of allMessages())
    for (const field of message.fields)
      if (field.featureGate && !(fieldName(message, field) in keptFields))
        for (const gate of field.featureGate.split(",")) found.add(gate);
  return found;
}

/** The gates in `given` that none of these components reads. */
export function unusedGates(components: readonly string[], given: readonly string[]): string[] {
  const componentGates = new Set<string>(
    Object.entries(gatesByComponent).flatMap(([name, gates]) =>
      components.includes(name) ? gates : [],
    ),
  );
  const fields =
    components.includes("apiserver") && given.length > 0
      ? gatesOfFields().difference(unimplementedGates)
      : new Set();
  return given.filter((name) => !componentGates.has(name) && !fields.has(name));
}
