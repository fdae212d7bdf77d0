// A program for `followImports`, which takes the arguments and prints the result as JSON.
import { followImports } from "./imports.ts";

const [root, scripts] = await Bun.stdin.json();
await Bun.write(Bun.stdout, JSON.stringify(await followImports(root, scripts)));
