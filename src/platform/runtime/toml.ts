/** Tables of a text in TOML, in the order in which they stand there. @throws Error that says where it is wrong */
export const parseToml = (text: string): Record<string, unknown> => Bun.TOML.parse(text) as Record<string, unknown>;
