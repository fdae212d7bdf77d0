// `kubun licenses`.
import { sourceFile } from "../platform/program.ts";
import { noticesOf } from "./executable/notices.ts";
import { command } from "./model/flags.ts";

declare global {
  /** Defined by executable/compile.ts. */
  var kubunNotices: string | undefined;
}

export default command({
  name: "licenses",
  examples: [
    ["kubun licenses > THIRD-PARTY-NOTICES.txt", "Save them, to pass them on with the executable"],
  ],
  flags: {},
  async run() {
    process.stdout.write(globalThis.kubunNotices ?? noticesOf(sourceFile("..")));
  },
});
