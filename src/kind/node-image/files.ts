import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { writeDurable } from "../../platform/files.ts";

/** Writes a file on the node that this process runs in. */
export function writeFile(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeDurable(path, text, 0o644);
}
