// `kubun kind link`
import { createHash } from "node:crypto";
import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { invokingHome, makeDirectories, sudoUser } from "../../../cluster/model/owner.ts";
import { readText } from "../../../platform/files.ts";
import { hasLauncher, launcher, launcherCommand } from "../../../platform/program.ts";
import { realPath } from "../../../platform/real-path.ts";
import { shellQuote } from "../../../platform/shell-word.ts";
import { UsageError } from "../../model/flags.ts";
import { cacheDir } from "../kubectl/find.ts";
import { subcommand } from "./flags.ts";
import { printLines } from "./log.ts";

/** The package's launcher would start Bun. */
const denoScript = (): string =>
  `#!/bin/sh\nexec ${[...launcherCommand(), "kind"].map(shellQuote).join(" ")} "$@"\n`;

const isOwnLink = (path: string): boolean =>
  hasLauncher() ? realPath(path) === realPath(launcher()) : readText(path) === denoScript();

export const link = subcommand({
  description: "By default, DIR is in kubun's cache.",
  usage: "[DIR]",
  maxArguments: 1,
  flags: {},
  async run(_, [chosenDir]) {
    // Each copy of kubun has its own directory, so that projects do not affect each other.
    const launcherHash = createHash("sha256")
      .update(launcherCommand().join())
      .digest("hex")
      .slice(0, 8);
    const dir = resolve(chosenDir ?? join(cacheDir(invokingHome()), "kind", launcherHash));
    const path = join(dir, "kind");
    makeDirectories(dir, sudoUser());
    try {
      if (hasLauncher()) symlinkSync(launcher(), path);
      else writeFileSync(path, denoScript(), { mode: 0o755, flag: "wx" });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
      if (!isOwnLink(path))
        throw new UsageError(
          `${path} exists and is no link to this kubun: remove it, or choose another directory`,
        );
    }
    printLines([dir]);
  },
});
