import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { decodeSegment } from "../apiserver/history/format.ts";

/** Everything in a history directory: the bytes of its files, and their decompressed values. */
export function historyText(dir: string): string {
  const files = readdirSync(dir).map((name) => readFileSync(join(dir, name)));
  const values = files
    .flatMap(decodeSegment)
    .flatMap((block) => block.changes.flatMap((_, i) => Object.values(block.values(i))));
  return [...files, ...values].join();
}
