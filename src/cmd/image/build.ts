// `kubun image build`
import { rmSync } from "node:fs";
import { resolve } from "node:path";
import type { ImageTarget } from "../../runtime/targets/target.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { command, type Flag, list, text, UsageError } from "../model/flags.ts";
import { openTarget } from "./targets.ts";

const buildArg: Flag<readonly string[]> = {
  ...list("NAME=VALUE", [], "value of an ARG instruction; may be repeated"),
  parse: (s) => {
    if (!/^[A-Za-z_]\w*=/.test(s)) throw new Error("must be NAME=VALUE");
    return [s];
  },
};

function checkedName(name: string, parse: (text: string) => unknown): string {
  try {
    parse(name);
    return name;
  } catch (error) {
    throw new UsageError(`invalid value ${JSON.stringify(name)} for flag --tag: ${(error as Error).message}`);
  }
}

export default command({
  name: "image build",
  working: "building the image",
  summary: "Builds an image from a directory and imports it into every node",
  description: `The build copies files and sets metadata; it does not support RUN or multiple stages.
Without a Dockerfile, DIR becomes the image's root file system.`,
  usage: "DIR -t NAME",
  examples: [
    ["kubun image build . -t app:1", "Build the Dockerfile in the current directory"],
    ["kubun image build . -t app:1 -o app.tar.gz", "Write an OCI archive instead of importing the image"],
  ],
  maxArguments: 1,
  flags: {
    ...clusterFlags,
    tag: { ...text("NAME", "", "name and tag of the image (required)"), short: "t" },
    file: { ...text("FILE", "", "path of the Dockerfile (default: DIR/Dockerfile or DIR/Containerfile)"), short: "f" },
    "build-arg": buildArg,
    output: { ...text("FILE", "", "write an OCI archive to this file instead of importing the image"), short: "o" },
  },
  async run(values, [directory]) {
    if (directory === undefined) throw new UsageError("expected the directory to build");
    const dir = resolve(directory);
    if (values.tag === "") throw new UsageError("image build needs a name for the image: -t NAME");
    const [{ buildImage, saveArchive }, { parseReference }, { scratchFolder }] = await Promise.all([
      import("../../runtime/build/build.ts"),
      import("../../api/rules/image-reference.ts"),
      import("../../runtime/targets/runtime.ts"),
    ]);
    const name = checkedName(values.tag, parseReference);
    const buildArgs = Object.fromEntries(
      values["build-arg"].map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]),
    );
    const scratch = scratchFolder();
    let target: ImageTarget | undefined;
    try {
      if (values.output === "") target = await openTarget((await findCluster(values)).dir.path);
      await buildImage(
        {
          dir,
          name,
          file: values.file === "" ? undefined : resolve(values.file),
          buildArgs,
          base: async (from) => {
            target ??= await openTarget((await findCluster(values)).dir.path);
            // On every node, since what is built has its layers only by their names.
            await target.pull(from);
            const base = await target.base(from, scratch);
            if (values.output !== "" && base.layers === undefined) {
              throw new Error(
                `cannot write the base image ${from} to --output, because the embedded runtime stores its layers unpacked; build without --output`,
              );
            }
            return base;
          },
        },
        async ({ archive }) => {
          if (values.output !== "") await saveArchive(archive, resolve(values.output));
          else for (const made of await target!.import(archive, [])) process.stdout.write(`${made}\n`);
        },
      );
    } finally {
      await target?.[Symbol.asyncDispose]();
      rmSync(scratch, { recursive: true, force: true });
    }
  },
});
