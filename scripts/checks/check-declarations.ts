// Compiles the declarations that `npm pack` needs. They can fail for code that passes the type check.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { compileTypes } from "../bundles/declarations.ts";

// In the checkout, where the compiler finds node_modules.
const cache = join(import.meta.dirname, "../../.cache");
mkdirSync(cache, { recursive: true });
const dir = mkdtempSync(join(cache, "check-declarations-"));
try {
  await compileTypes(join(dir, "types"));
} finally {
  rmSync(dir, { recursive: true, force: true });
}
