// Checks that shipped code does not copy a mechanism that mechanisms.ts lists.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findCopies } from "./mechanisms.ts";

const src = join(import.meta.dirname, "../src");
const NOT_SHIPPED = /\.test\.ts$|(^|\/)(testing|testdata|gen|sim)(\/|\.ts$)/;

const copies = [...new Bun.Glob("**/*.{ts,tsx}").scanSync(src)]
  .filter((path) => !NOT_SHIPPED.test(path))
  .flatMap((path) => findCopies(path, readFileSync(join(src, path), "utf8")));
for (const copy of copies.sort()) console.error(copy);
if (copies.length > 0) process.exit(1);
console.log("each mechanism exists once");
