// `kubun version`.
import { DEFAULT_VERSION, LATEST_VERSION, releaseOf } from "../api/version.ts";
import { ownCommit } from "./executable/commit.ts";
import { command } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";
import { versions } from "./version-flag.ts";

/** A line of its own, without the words by which scripts find the other lines. */
const NOTE = `note ${releaseOf(DEFAULT_VERSION)} is only a default: 'up --name' starts ${releaseOf(LATEST_VERSION)}, and 'status' shows a cluster's version\n`;

export default command({
  name: "version",
  summary: "Prints the versions of kubun and of the software that it replaces",
  examples: [["kubun version -o json", "Print the versions as JSON"]],
  flags: { output },
  async run({ output }) {
    const all = { ...versions(), commit: ownCommit() };
    const lines = Object.entries(all).map(([name, version]) => `${name} ${version}\n`);
    process.stdout.write(
      output === "json" ? `${JSON.stringify(all, null, 2)}\n` : lines.join("") + NOTE,
    );
  },
});
