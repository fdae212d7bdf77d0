// Rewrites the keywords for strings and numbers that mean something else to the API server than to
// a schema library, so that a CRD refuses no value that its schema accepts.

export type JsonSchema = Record<string, unknown>;

/** Returns the schema with further conditions. */
export function withConditions(schema: JsonSchema, conditions: readonly JsonSchema[]): JsonSchema {
  if (conditions.length === 0) return schema;
  return { ...schema, allOf: [...((schema.allOf as JsonSchema[]) ?? []), ...conditions] };
}

/** What JavaScript's `\s` matches. Go's has only ASCII. */
const SPACE = String.raw`\s\v\p{Z}\x{FEFF}`;
const CLASS_OR_ESCAPE = /\[(?:\\.|[^\]\\])*\]|\\(?:u\{\w+\}|u\w{4}|p\{[^}]*\}|.)/gis;
const ESCAPE = /\\(?:u\{\w+\}|u\w{4}|p\{[^}]*\}|.)/gis;

function goEscape(sequence: string): string {
  if (sequence === "\\s") return SPACE;
  return sequence.replace(/^\\u\{?(\w+)\}?/, "\\x{$1}").replace(/\{(Script|sc)=/, "{");
}

/** Translates a regular expression of JavaScript to Go's syntax. */
export function goPattern(pattern: string): string {
  return pattern.replace(CLASS_OR_ESCAPE, (token) => {
    if (token === "[^]") return "[\\s\\S]";
    return token === "\\s" ? `[${SPACE}]` : token.replace(ESCAPE, goEscape);
  });
}

const LABEL = "[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?";

/**
 * What takes the place of the formats that are narrower in Kubernetes. It refuses "my-db" as a
 * hostname, "https://example.com#top" as a URI, and an IPv6 address with a zone.
 */
const WIDER_FORMATS: Readonly<Record<string, JsonSchema>> = {
  hostname: { pattern: `^${LABEL}(\\.${LABEL})*\\.?$`, maxLength: 254 },
  uri: { pattern: "^\\s*[a-zA-Z][a-zA-Z0-9+.-]*:" },
  email: { pattern: '^(".+"|[^\\s@]+)@[^\\s@]+$' },
  ipv6: { anyOf: [{ format: "ipv6" }, { pattern: "^[0-9a-fA-F:.]+%.+$" }] },
};

export function withWiderFormat(schema: JsonSchema): JsonSchema {
  const { format, ...rest } = schema;
  if (!Object.hasOwn(WIDER_FORMATS, String(format))) return schema;
  const hasOwnDefinition = /^\^.*\$$/.test(String(rest.pattern));
  return hasOwnDefinition ? rest : withConditions(rest, [WIDER_FORMATS[String(format)]!]);
}

/** The largest number that Go can convert to an int64. */
const MAX_INT64 = 2 ** 63 - 1024;

/** The sign turns a minimum into a maximum. */
const BOUNDS = [
  { bound: "maximum", exclusive: "exclusiveMaximum", sign: 1 },
  { bound: "minimum", exclusive: "exclusiveMinimum", sign: -1 },
] as const;

/** Before the API server compares a whole number with a bound, it converts the bound to an int64. */
function withExactBound(
  schema: JsonSchema,
  { bound, exclusive, sign }: (typeof BOUNDS)[number],
): JsonSchema {
  const { [bound]: limit, [exclusive]: isExclusive, ...rest } = schema;
  if (typeof limit !== "number") return schema;
  if (limit * sign > MAX_INT64) {
    if (schema.type !== "number" || limit * sign === Number.MAX_VALUE) return rest;
    const original = { [bound]: limit, ...(isExclusive ? { [exclusive]: true } : {}) };
    return withConditions(rest, [{ anyOf: [{ [bound]: MAX_INT64 * sign }, original] }]);
  }
  if (Number.isInteger(limit)) return schema;
  if (schema.type !== "number") return { ...rest, [bound]: Math.floor(limit * sign) * sign || 0 };
  const isTruncationInRange = limit * sign > 0;
  if (!isTruncationInRange)
    return withConditions(schema, [{ [bound]: Math.trunc(limit) || 0, [exclusive]: true }]);
  if (!isExclusive) return schema;
  return withConditions({ ...rest, [bound]: limit }, [{ not: { enum: [limit] } }]);
}

const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));

/** The least whole multiple of a decimal fraction, such as 5 for 2.5. */
function leastWholeMultiple(factor: number): number {
  const [digits = "", exponent] = factor.toExponential().split("e");
  const decimals = (digits.split(".")[1]?.length ?? 0) - Number(exponent);
  const numerator = Number(digits.replace(".", ""));
  return numerator / gcd(numerator, 10 ** decimals);
}

/** A factor is converted as a bound is, so 0.5 would become 0. */
function withExactFactor(schema: JsonSchema): JsonSchema {
  const { multipleOf, ...rest } = schema;
  if (typeof multipleOf !== "number" || Number.isInteger(multipleOf)) return schema;
  const whole = { multipleOf: leastWholeMultiple(multipleOf) };
  if (schema.type !== "number") return { ...rest, ...whole };
  // Upstream tolerates rounding errors only above zero, so it would refuse -0.07 for 0.01.
  const negative = Number.isInteger(multipleOf * 2 ** 16) ? [] : [{ maximum: 0 }];
  return withConditions(rest, [{ anyOf: [whole, { multipleOf }, ...negative] }]);
}

export const withExactNumbers = (schema: JsonSchema): JsonSchema =>
  withExactFactor(BOUNDS.reduce(withExactBound, schema));
