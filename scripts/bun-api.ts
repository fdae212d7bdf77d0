/**
 * Matches the Bun global, bun: modules, Bun's import.meta properties, and the executable's virtual
 * file system.
 */
const BUN_API =
  /\bBun\.\w+|(?:\bfrom|\bimport)\s*\(?\s*"bun(?::\w+)?"|\bimport\.meta\.(?:dir|path|file)\b|\/\$bunfs/;

/** Returns a module's first use of a Bun-specific API. Comments and type imports are ignored. */
export const bunApi = (source: string): string | undefined =>
  BUN_API.exec(source.replace(/^\s*(?:\/\/|\/?\*|import type ).*$/gm, ""))?.[0];
