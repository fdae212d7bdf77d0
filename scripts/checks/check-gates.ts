// Checks that every feature gate has an effect: a field's gate must exist and apply on writes, and
// a gate that is listed as read by code must be read.
import { join, resolve } from "node:path";
import { versionChanges } from "../../src/api/features/changes.ts";
import { fieldName, keptFields } from "../../src/api/features/fields.ts";
import { featureGateTable, gatesByComponent } from "../../src/api/features/table.ts";
import { resourceKinds } from "../../src/api/kinds/mod.ts";
import {
  allMessages,
  type FieldSchema,
  type MessageSchema,
  reachableMessages,
} from "../../src/api/schema.ts";

const root = resolve(import.meta.dirname, "../..");

/**
 * Reports fields whose gate is unknown or never applied. `written` has the fields of stored kinds.
 */
export function ineffectiveFieldGates(
  messages: Iterable<MessageSchema>,
  written: ReadonlySet<FieldSchema>,
): string[] {
  const found: string[] = [];
  const names = new Set<string>();
  for (const message of messages)
    for (const field of message.fields) {
      const name = fieldName(message, field);
      names.add(name);
      if (!field.featureGate) continue;
      for (const gate of field.featureGate.split(","))
        if (!(gate in featureGateTable))
          found.push(
            `${name} names the feature gate ${gate}, which src/api/features/table.ts does not have`,
          );
      if (!written.has(field) && !(name in keptFields))
        found.push(
          `nobody asks ${field.featureGate} for ${name}: it is in no stored kind; say why in keptFields of src/api/features/fields.ts`,
        );
    }
  for (const name of Object.keys(keptFields))
    if (!names.has(name)) found.push(`keptFields has ${name}, which is no field`);
  return found;
}

/** The gates and version changes that no code reads. */
async function unusedInCode(): Promise<string[]> {
  let source = "";
  for await (const file of new Bun.Glob("src/**/*.ts").scan(root))
    if (!file.endsWith(".test.ts")) source += await Bun.file(join(root, file)).text();
  // The formatter can put an argument on a line of its own.
  source = source.replaceAll(/\(\n\s*("\w+"),\n\s*\)/g, "($1)");
  const unusedGates = Object.entries(gatesByComponent).flatMap(([component, gates]) =>
    gates
      .filter((gate) => !source.includes(`enabled("${gate}")`))
      .map((gate) => `the ${component} is said to ask ${gate}, and no code does`),
  );
  const changes = Object.values(versionChanges).flatMap(Object.keys);
  return [
    ...unusedGates,
    ...changes
      .filter((name) => !source.includes(`has("${name}")`))
      .map((name) => `no code reads the change ${name}`),
  ];
}

if (import.meta.main) {
  const written = new Set(
    resourceKinds
      .flatMap((kind) => [...reachableMessages(kind.schema)])
      .flatMap((message) => message.jsonFields),
  );
  const found = [...ineffectiveFieldGates(allMessages(), written), ...(await unusedInCode())];
  for (const problem of found) console.error(problem);
  if (found.length > 0) process.exit(1);
  console.log("every feature gate of a field is asked");
}
