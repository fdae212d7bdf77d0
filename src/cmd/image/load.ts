// `kubun image load`
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Program, waysToRun } from "../../cluster/images/builders/program.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { choice, command, UsageError } from "../model/flags.ts";
import { checkedName } from "./names.ts";
import { importAndPrint, spool } from "./progress.ts";
import { scratchDirectory } from "./scratch.ts";
import { openTarget } from "./targets.ts";

const engines = ["docker", "podman"] as const;

async function holderOf(name: string, programs: readonly Program[]): Promise<Program> {
  const problems = new Set<string>();
  for (const program of programs) {
    try {
      await program.output("image", "inspect", name);
      return program;
    } catch (error) {
      problems.add(`  ${program.name}: ${(error as Error).message.replace(/^.*? failed: /, "")}`);
    }
  }
  const hint = existsSync(name) ? `\nTo import the file ${name}, use 'kubun image import'.` : "";
  throw new Error(`cannot load ${name}:\n${[...problems].join("\n")}${hint}`);
}

export default command({
  name: "image load",
  summary: "Copies images from Docker or Podman into every node",
  description: "Under sudo, it looks in the calling user's images first, and then in root's.",
  usage: "NAME...",
  examples: [["kubun image load app:1", "Load the image that 'docker build -t app:1' or 'podman build -t app:1' built"]],
  maxArguments: Number.POSITIVE_INFINITY,
  flags: {
    ...clusterFlags,
    from: choice(["auto", ...engines], "auto", "where to take the images from; auto is the first that has the image"),
  },
  async run(values, names) {
    if (names.length === 0) throw new UsageError("expected the names of the images to load");
    for (const name of names) checkedName(name, "NAME");
    const wanted = values.from === "auto" ? engines : [values.from];
    // The calling user's Podman comes before root's Docker.
    const programs = wanted.flatMap(waysToRun).sort((a, b) => Number(a.user === undefined) - Number(b.user === undefined));
    if (programs.length === 0)
      throw new UsageError(`${wanted.join(" or ")} must be installed; to load an archive, use 'kubun image import'`);
    await using target = await openTarget(values);
    using scratch = scratchDirectory();
    const archive = join(scratch.path, "image.tar");
    for (const name of names) {
      const program = await holderOf(name, programs);
      // Without a tag, `docker save` writes every tag of the repository.
      const tagged = /:[^/]*$/.test(name) ? name : `${name}:latest`;
      await spool(`reading from ${program.name}`, program.stream("save", tagged), archive);
      // By the name that was asked for: Podman calls app:1 localhost/app:1, which a pod would not.
      await importAndPrint(target, archive, [tagged]);
    }
  },
});
