// The entry: `kubun <command>`.
import { loadBundle, wasBundleChecked } from "./cmd/bundle.ts";
import { interpretTheStart } from "./platform/runtime/jit.ts";

interpretTheStart();
// A process that kubun starts has no source but these few compiled, which saves it time and memory.
if (wasBundleChecked()) loadBundle()(process.argv.slice(2));
else {
  const [{ commandOf, wordsOfProcess }, { currentBundle }] = await Promise.all([
    import("./cmd/names.ts"),
    import("./platform/program-files.ts"),
  ]);
  const words = wordsOfProcess();
  const main = commandOf(words)?.isLarge && currentBundle() ? loadBundle() : (await import("./cmd/main.ts")).main;
  main(words);
}
