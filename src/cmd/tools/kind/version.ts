import { runtime } from "../../../platform/runtime/runtime.ts";
import { subcommand } from "./flags.ts";
import { log, printLines } from "./log.ts";

/** The release of kind whose behavior the commands have. */
const KIND_VERSION = "0.32.0";

function print(line: (version: string) => string): void {
  // Some scripts download kind unless it has the exact version that they pin.
  printLines([line(process.env.KUBUN_KIND_VERSION?.replace(/^v/, "") || KIND_VERSION)]);
  log("This is kubun in place of kind; 'kubun version' shows its own version.");
}

export const printVersionFlag = (): void => print((number) => `kind version ${number}`);

export const version = subcommand({
  flags: {},
  async run({ quiet }) {
    const platform = `${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}`;
    print((number) =>
      quiet
        ? number
        : `kind v${number} ${runtime.name.toLowerCase()}${runtime.version} ${platform}`,
    );
  },
});
