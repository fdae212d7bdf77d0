// Deno has no bundler of its own, so a web page is bundled when the package is built.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { PageFile } from "../../model/page.ts";

const INDEX = "files.json";

const nameOf = (path: string): string => path || "index.html";

export function writePageFiles(directory: string, files: readonly PageFile[]): void {
  mkdirSync(directory, { recursive: true });
  for (const { path, bytes } of files) writeFileSync(join(directory, nameOf(path)), bytes);
  const index = files.map(({ bytes: _bytes, ...file }) => file);
  writeFileSync(join(directory, INDEX), JSON.stringify(index));
}

export function readPageFiles(directory: string): PageFile[] {
  if (!existsSync(directory)) throw new Error(`${directory} is missing: run 'npm run prepare'`);
  const index: Omit<PageFile, "bytes">[] = JSON.parse(readFileSync(join(directory, INDEX), "utf8"));
  return index.map((file) => ({
    ...file,
    bytes: readFileSync(join(directory, nameOf(file.path))),
  }));
}
