/**
 * Matches the Bun global and its types, bun: modules, Bun's import.meta properties, and the
 * executable's virtual file system.
 */
const BUN_API =
  /\bBun\.\w+|\bBunFetch\w+|(?:\bfrom|\bimport)\s*\(?\s*"bun"|"bun:\w+"|\bimport\.meta\.(?:dir|path|file)\b|\/\$bunfs/;

const withoutComments = (source: string): string => source.replace(/^\s*(?:\/\/|\/?\*).*$/gm, "");

/** Returns a module's first use of a Bun-specific API or type. */
export const bunApi = (source: string): string | undefined =>
  BUN_API.exec(withoutComments(source))?.[0];

/** Returns a module's first use of the Deno global. */
export const denoApi = (source: string): string | undefined =>
  /\bDeno\.\w+/.exec(withoutComments(source))?.[0];
