// The entry: `kubun <command>`.
import { fromBundle } from "./cmd/bundle.ts";
import { commandOf, wordsOfProcess } from "./cmd/names.ts";
import { isExecutable } from "./platform/program.ts";
import { interpretTheStart } from "./platform/runtime/jit.ts";

interpretTheStart();
const words = wordsOfProcess();
const compiled = !isExecutable && commandOf(words)?.isLarge ? fromBundle() : undefined;
const main = compiled ?? (await import("./cmd/main.ts")).main;
main(words);
