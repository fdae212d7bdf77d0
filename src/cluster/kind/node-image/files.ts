import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { writeDurable } from "../../../platform/files.ts";
import type { NodeFile } from "../contents/node-files.ts";

/** Writes files on the node that this process runs in. */
export function writeFiles(...files: readonly NodeFile[]): void {
  for (const { path, text, mode } of files) {
    mkdirSync(dirname(path), { recursive: true });
    writeDurable(path, text, mode);
  }
}
