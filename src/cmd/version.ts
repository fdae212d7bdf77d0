// `kubun version`.
import { command } from "./model/flags.ts";
import { output } from "./model/shared-flags.ts";
import { versions } from "./version-flag.ts";

export default command({
  name: "version",
  summary: "Prints the versions of kubun and of the software that it replaces",
  examples: [["kubun version -o json", "Print the versions as JSON"]],
  flags: { output },
  async run({ output }) {
    const all = versions();
    const lines = Object.entries(all).map(([name, version]) => `${name} ${version}\n`);
    process.stdout.write(output === "json" ? `${JSON.stringify(all, null, 2)}\n` : lines.join(""));
  },
});
