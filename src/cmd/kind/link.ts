// `kubun kind link`
import { createHash } from "node:crypto";
import { symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { invokingHome, makeDirectories, sudoUser } from "../../cluster/model/owner.ts";
import { launcher } from "../../platform/program.ts";
import { realPath } from "../../platform/real-path.ts";
import { cacheDir } from "../kubectl/find.ts";
import { UsageError } from "../model/flags.ts";
import { subcommand } from "./flags.ts";
import { printLines } from "./log.ts";

export const link = subcommand({
  description: "By default, DIR is in kubun's cache.",
  usage: "[DIR]",
  maxArguments: 1,
  flags: {},
  async run(_, [chosenDir]) {
    // Each copy of kubun has its own directory, so that projects do not affect each other.
    const launcherHash = createHash("sha256").update(launcher()).digest("hex").slice(0, 8);
    const dir = resolve(chosenDir ?? join(cacheDir(invokingHome()), "kind", launcherHash));
    const path = join(dir, "kind");
    makeDirectories(dir, sudoUser());
    try {
      symlinkSync(launcher(), path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      if (realPath(path) !== realPath(launcher()))
        throw new UsageError(
          `${path} exists and is no link to this kubun: remove it, or choose another directory`,
        );
    }
    printLines([dir]);
  },
});
