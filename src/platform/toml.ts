import type { TomlError } from "smol-toml";
import { createRequire, lacksRequire } from "./require.ts";

/** Loaded on first use, because most nodes have no TOML file. */
const library = () =>
  (lacksRequire
    ? createRequire(import.meta.url)("smol-toml")
    : require("smol-toml")) as typeof import("smol-toml");

/** Parses TOML, preserving the order of tables. Throws an Error with the line of a syntax error. */
export function parseToml(text: string): Record<string, unknown> {
  const { parse } = library();
  try {
    return parse(text);
  } catch (cause) {
    const { message, line } = cause as TomlError;
    // The other lines quote the document, which may hold a registry's password.
    const [reason] = message.split("\n");
    const hint = text.split("\n")[line - 1]?.includes("\u00a0")
      ? "; it has a no-break space (U+00A0) in place of a space"
      : "";
    throw new Error(`line ${line}: ${reason}${hint}`, { cause });
  }
}
