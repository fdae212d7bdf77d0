/** Parses TOML, preserving the order of tables. Throws an Error with the position of a syntax error. */
export const parseToml = (text: string): Record<string, unknown> => Bun.TOML.parse(text) as Record<string, unknown>;
