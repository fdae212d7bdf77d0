// Field descriptions, from the comments in proto/. Loaded only when an OpenAPI document is built.
import docsJson from "../gen/docs.json" with { type: "text" };

let parsed: Record<string, string> | undefined;
const docs = () => {
  parsed ??= JSON.parse(docsJson as unknown as string) as Record<string, string>;
  return parsed;
};

/** The description of a message or a field; undefined if proto/ has none. */
export function docOf(message: string, field?: string): string | undefined {
  const all = docs();
  const key = field === undefined ? message : `${message}.${field}`;
  return Object.hasOwn(all, key) ? all[key] : undefined;
}

/** The text that docOf reads, for hashing. */
export const docsText = (): string => docsJson as unknown as string;
