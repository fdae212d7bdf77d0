// JSON without rounding. It shares no code with kubun's own parser, which the comparison checks.
type Reviver = (key: string, value: unknown, context: { source: string }) => unknown;
const json = JSON as unknown as {
  parse(text: string, reviver: Reviver): unknown;
  rawJSON(text: string): unknown;
};

/** Every integer that a double would round becomes a BigInt. */
export function parseExact<T>(text: string): T {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return json.parse(text, (_, value, { source }) =>
    !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  ) as T;
}

export const stringifyExact = (value: unknown): string =>
  JSON.stringify(value, (_, member) =>
    typeof member === "bigint" ? json.rawJSON(String(member)) : member,
  );
