// JSON as Go writes it (encoding/json). Controllers find the present revision of a
// template by comparing what is stored with what they would write.

const ESCAPES = /[<>&\u2028\u2029]/g;
const escaped = (c: string) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`;

/** JavaScript puts these before all other members, wherever they stood. */
const isIndex = (key: string) => /^(0|[1-9]\d*)$/.test(key);

function written(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(written).join()}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value ?? null);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  if (members.some(([key]) => isIndex(key))) members.sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([key, member]) => `${JSON.stringify(key)}:${written(member)}`).join()}}`;
}

/** JSON text with the characters escaped that Go escapes and JavaScript does not. */
export const goEscaped = (json: string): string => json.replace(ESCAPES, escaped);

/** The members of a map stand in their order; those of other objects as they came. */
export const goJson = (value: unknown): string => goEscaped(written(value));
