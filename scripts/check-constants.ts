// Checks the naming of module constants: UPPER_CASE for literals, and camelCase for tables, objects and functions.
import { join, resolve } from "node:path";
import { misnamed } from "./constants.ts";

const root = resolve(import.meta.dirname, "..");

let found = 0;
for await (const file of new Bun.Glob("{src,scripts,test,bench,examples}/**/*.ts").scan(root)) {
  if (file.includes("/gen/") || file.includes("/testdata/")) continue;
  for (const { name, wants } of misnamed(await Bun.file(join(root, file)).text())) {
    const what = wants === "UPPER_CASE" ? "a literal" : "more than a literal";
    console.error(`${file}: ${name} is ${what}, so its name has to be ${wants}`);
    found++;
  }
}
if (found > 0) process.exit(1);
console.log("constants have one style of names");
