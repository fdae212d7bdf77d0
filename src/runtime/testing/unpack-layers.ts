// A program for any runtime: unpacks each layer file into a directory of its name, below the first
// argument.
import { createReadStream, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { decompressed } from "../images/compression.ts";
import { unpackLayer } from "../images/layer.ts";

const [parent, ...files] = process.argv.slice(2);
for (const file of files) {
  const root = join(parent!, basename(file));
  mkdirSync(root, { recursive: true });
  await unpackLayer(await decompressed(createReadStream(file)), root);
}
