// Completes the comments of proto/ with what the API server's rules say of each field: its values,
// its default, whether it is immutable, and its feature gates. What depends on other fields is left
// to the comment.
import { resourceKinds } from "../../src/api/kinds/mod.ts";
import { allMessages, type FieldSchema, reachableMessages } from "../../src/api/schema.ts";
import { type Default, findDefaults } from "./defaults.ts";
import { gateSentences } from "./gates.ts";
import { findImmutable } from "./immutability.ts";
import { keyOf } from "./samples.ts";
import { findValues } from "./values.ts";

/**
 * A comment with these words describes updates itself, and gets no sentence on immutability. It is
 * for exceptions that no sample finds, such as a subresource that changes the field.
 */
export const WRITTEN_UPDATE_RULE = "after creation";

/** A comment with these words lists the values itself, because src/apiserver accepts fewer. */
const VALUES_PREFIX = "Allowed values:";

function valuesSentence(
  field: FieldSchema,
  values: readonly string[] | undefined,
): string | undefined {
  if (!values?.length) return undefined;
  const items = values.map((value) => {
    const since = field.values?.since?.[value];
    return `${value || '""'}${since ? ` (since ${since})` : ""}`;
  });
  return `${VALUES_PREFIX} ${items.join(", ")}.`;
}

function defaultSentence(field: FieldSchema, found: Default | undefined): string | undefined {
  if (!found?.isConstant) return undefined;
  const json = found.values[0]!;
  if (field.json === "defaultMode")
    return `Defaults to 0${Number(json).toString(8)} (${json} in JSON).`;
  return `Defaults to ${json}.`;
}

/** The sentences on immutability. They name the kinds if the field is mutable in others. */
function immutabilitySentences(): Map<string, string> {
  const immutableIn = new Map<string, Set<string>>();
  const mutable = new Set<string>();
  for (const kind of resourceKinds) {
    const found = findImmutable(kind);
    for (const message of reachableMessages(kind.schema))
      for (const field of message.jsonFields) {
        const key = keyOf(message, field);
        if (found.get(key) !== "always") mutable.add(key);
        else immutableIn.set(key, new Set(immutableIn.get(key)).add(kind.kind));
      }
  }
  const sentences = new Map<string, string>();
  for (const [key, kinds] of immutableIn) {
    const where = mutable.has(key) ? ` in a ${[...kinds].join(" or ")}` : "";
    sentences.set(key, `Immutable${where}.`);
  }
  return sentences;
}

/** The descriptions for these comments, both by message or by message and field. */
export function describe(comments: Readonly<Record<string, string>>): Record<string, string> {
  const defaults = findDefaults(resourceKinds);
  const values = findValues(resourceKinds);
  const immutable = immutabilitySentences();
  const descriptions = { ...comments };
  for (const message of allMessages())
    for (const field of message.fields) {
      const key = `${message.name}.${field.json}`;
      const comment = comments[key];
      const sentences = [
        comment,
        comment?.includes(VALUES_PREFIX) ? undefined : valuesSentence(field, values.get(key)),
        defaultSentence(field, defaults.get(key)),
        comment?.includes(WRITTEN_UPDATE_RULE) ? undefined : immutable.get(key),
        ...gateSentences(message, field),
      ].filter(Boolean);
      if (sentences.length > 0) descriptions[key] = sentences.join(" ");
    }
  return descriptions;
}
