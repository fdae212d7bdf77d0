// Asks Bun, which runs the program in the image, what that program imports.
import { mustRun } from "../../platform/process.ts";
import { findBun, isExecutable, noAutoloadFlags, sourceFile } from "../../platform/program.ts";
import { followImports } from "../../platform/runtime/adapter/bun/imports.ts";

/** The files below `root` that the scripts import, directly or not. Paths are absolute. */
export async function importedFiles(root: string, scripts: readonly string[]): Promise<string[]> {
  if (isExecutable) return await followImports(root, scripts);
  // Any other Bun would download a package that it cannot resolve, and Deno resolves differently.
  const bun = findBun();
  if (bun === undefined) return [];
  const program = sourceFile("platform/runtime/adapter/bun/print-imports.ts");
  const argv = [bun.path, ...noAutoloadFlags, "--no-install", program];
  return JSON.parse(await mustRun(argv, { cwd: "/", input: JSON.stringify([root, scripts]) }));
}
