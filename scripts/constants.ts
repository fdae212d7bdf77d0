/** Matches top-level constants, which the formatter leaves unindented. */
const DECLARATION = /^(?:export )?const (\w+)(?:: .+?)? = /gm;
/** A token of a literal expression. Other UPPER_CASE constants count as literals. */
const PART =
  /\s+|0[box][\da-fA-F_]+n?|\d[\d_]*(?:\.\d+)?(?:e-?\d+)?n?|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\/(?![/*\s])(?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\[\n])+\/[a-z]*|(?:true|false)\b|(?:[A-Za-z]\w*\.)?[A-Z_][A-Z\d_]*\b(?![.(])|[-+*/%~!|&^<>()]|as const\b/y;
const UPPER_CASE = /^[A-Z_][A-Z\d_]*$/;

/** The position after a template, or undefined where it holds more than literals. */
function afterTemplate(source: string, from: number): number | undefined {
  for (let at = from + 1; at < source.length; at++) {
    if (source[at] === "\\") at++;
    else if (source[at] === "`") return at + 1;
    else if (source.startsWith("${", at)) {
      const end = afterLiterals(source, at + 2);
      if (source[end] !== "}") return;
      at = end;
    }
  }
  return;
}

/** The position of the first character that belongs to no literal. */
function afterLiterals(source: string, from: number): number {
  let at = from;
  for (;;) {
    PART.lastIndex = at;
    const next = source[at] === "`" ? afterTemplate(source, at) : PART.test(source) ? PART.lastIndex : undefined;
    if (next === undefined) return at;
    at = next;
  }
}

/** Returns the constants with the wrong naming style. Literals and expressions of literals are UPPER_CASE, and all else is camelCase. */
export function misnamed(source: string): { name: string; wants: "UPPER_CASE" | "camelCase" }[] {
  const found: ReturnType<typeof misnamed> = [];
  let end = 0;
  for (const declaration of source.matchAll(DECLARATION)) {
    // Skip declarations inside template literals.
    if (declaration.index < end) continue;
    const name = declaration[1]!;
    end = afterLiterals(source, declaration.index + declaration[0].length);
    const isLiteral = source[end] === ";";
    if (isLiteral !== UPPER_CASE.test(name)) found.push({ name, wants: isLiteral ? "UPPER_CASE" : "camelCase" });
  }
  return found;
}
