// `kubun image build`

import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import { join, resolve } from "node:path";
import { normalise } from "../../api/rules/image-reference.ts";
import { buildWith, chooseBuilder } from "../../cluster/images/builders/external.ts";
import type { Nodes } from "../../cluster/images/nodes.ts";
import { giveToSudoUser } from "../../cluster/model/owner.ts";
import { realPath } from "../../platform/real-path.ts";
import type { Base } from "../../runtime/build/archive.ts";
import { saveArchive } from "../../runtime/build/archive.ts";
import { renamedArchive } from "../../runtime/build/rewrite-archive.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { bool, choice, command, type Flag, type FlagValues, text, UsageError } from "../model/flags.ts";
import { builderArguments, builderFlags, repeated } from "./build-flags.ts";
import { checkedName } from "./names.ts";
import { importAndPrint, withProgress, withTransfers } from "./progress.ts";
import { scratchDirectory } from "./scratch.ts";
import { openTarget } from "./targets.ts";

const buildArg: Flag<readonly string[]> = {
  ...repeated("NAME[=VALUE]", "value of an ARG instruction, by default from the environment"),
  parse: (s) => {
    if (!/^[A-Za-z_]\w*(=|$)/.test(s)) throw new Error("must be NAME=VALUE, or the NAME of an environment variable");
    return s.includes("=") || process.env[s] !== undefined ? [s] : [];
  },
};

function nameAndValue(given: string): [name: string, value: string] {
  const at = given.indexOf("=");
  return at < 0 ? [given, process.env[given]!] : [given.slice(0, at), given.slice(at + 1)];
}

const flags = {
  ...clusterFlags,
  tag: { ...repeated("NAME", "name and tag of the image (required)"), short: "t" },
  file: { ...text("FILE", "", "path of the Dockerfile (default: DIR/Dockerfile or DIR/Containerfile)"), short: "f" },
  "build-arg": buildArg,
  output: { ...text("FILE", "", "write an archive to this file instead of importing the image"), short: "o" },
  builder: choice(
    ["auto", "builtin", "docker", "podman", "buildah"],
    "auto",
    "what builds the image; auto is the first of these that is there and supports the Dockerfile",
  ),
  "no-cache": bool(false, "do not use cached layers"),
  quiet: { ...bool(false, "do not show the steps of the build"), short: "q" },
  progress: choice(["auto", "plain", "tty", "quiet"], "auto", "how Docker shows the steps of the build"),
  ...builderFlags,
};

type Values = FlagValues<typeof flags>;

interface Build {
  values: Values;
  dir: string;
  dockerfile: string | undefined;
  ignore: readonly string[];
  buildArgs: Record<string, string>;
  scratch: string;
  /** Opens the cluster's nodes, once. */
  nodes(): Promise<Nodes>;
  /** Imports or saves the result. */
  deliver(archive: string): Promise<void>;
}

/** What FROM needs. Where every node has the base image, the result need not contain its layers. */
async function baseOf(name: string, { values, scratch, nodes }: Build): Promise<Base> {
  const target = await nodes();
  const isEverywhere = await withTransfers(`pulling ${name}`, target, target.pullBase(name));
  const base = await target.base(name, scratch);
  if (base.layers !== undefined || (isEverywhere && values.output === "")) return base;
  const { configBytes, layers } = await target.export(name, { dir: scratch });
  return { ...base, config: JSON.parse(Buffer.from(configBytes).toString()), layers };
}

/** Resolves to the reason if the built-in builder does not support the build. */
async function buildBuiltIn(build: Build): Promise<Error | undefined> {
  const { values, dir, dockerfile, ignore, buildArgs, deliver } = build;
  const { buildImage, isUnsupported } = await import("../../runtime/build/build.ts");
  const [flag] = builderArguments(values);
  if (flag !== undefined)
    return new UsageError(`${flag.replace(/=.*/s, "")} needs a Dockerfile, and Docker, Podman or Buildah to build it`);
  try {
    const options = { dir, name: values.tag[0]!, file: dockerfile, ignore, buildArgs, base: (name: string) => baseOf(name, build) };
    await buildImage(options, ({ archive }) => deliver(archive));
    return undefined;
  } catch (error) {
    if (isUnsupported(error)) return error;
    throw error;
  }
}

async function buildExternally(build: Build, dockerfile: string, name: Exclude<Values["builder"], "builtin">): Promise<void> {
  const { values, dir, ignore, buildArgs, scratch } = build;
  const builder = await chooseBuilder(name);
  // An archive can be built without a cluster.
  const nodes = values.output === "" ? await build.nodes() : await build.nodes().catch(() => undefined);
  const archive = await buildWith(builder, {
    context: dir,
    dockerfile,
    buildArgs,
    flags: [
      // A value from the environment stays there: every user can read a command line.
      ...values["build-arg"].map((given) => `--build-arg=${given}`),
      ...builderArguments(values),
      ...(values["no-cache"] ? ["--no-cache"] : []),
      ...(values.quiet ? ["--quiet"] : []),
    ],
    progress: values.quiet ? "quiet" : values.progress,
    images: values.pull ? undefined : nodes,
    ignore,
    scratch,
  });
  await build.deliver(archive);
}

/** Writes the image under all of its names. */
async function save(archive: string, names: readonly string[], file: string, scratch: string): Promise<void> {
  const renamed = await renamedArchive(archive, names, join(scratch, "renamed"));
  if (!existsSync(file)) {
    await using created = await open(realPath(file), "wx");
    giveToSudoUser(created.fd);
  }
  await withProgress("writing", () => "", saveArchive(renamed, resolve(file)));
}

export default command({
  name: "image build",
  summary: "Builds an image from a directory and imports it into every node",
  description: `A Dockerfile that only copies files and sets metadata needs no other program. Any other is built by
Docker (buildx), Podman or Buildah; if none is installed, Buildah is. Base images that the cluster has are not pulled.
Without a Dockerfile, DIR becomes the image's root file system.`,
  usage: "DIR -t NAME",
  examples: [
    ["kubun image build . -t app:1", "Build the Dockerfile in the current directory"],
    ["kubun image build . -t app:test --target test --build-arg VERSION=2", "Build one stage, with a build argument"],
    ["kubun image build . -t app:1 -o app.tar.gz", "Write an archive instead of importing the image"],
  ],
  maxArguments: 1,
  flags,
  async run(values, [directory]) {
    if (directory === undefined) throw new UsageError("expected the directory to build");
    if (values.tag.length === 0) throw new UsageError("image build needs a name for the image: -t NAME");
    const names = [...new Set(values.tag.map((name) => normalise(checkedName(name, "flag --tag"))))];
    const { findDockerfile } = await import("../../runtime/build/build.ts");
    const dir = resolve(directory);
    const dockerfile = findDockerfile(dir, values.file === "" ? undefined : resolve(values.file));
    const { patterns, withheld } = (await import("../../runtime/build/exclusions.ts")).exclusionsOf(dir, dockerfile);
    if (!values.quiet)
      for (const path of withheld) process.stderr.write(`Leaving out ${JSON.stringify(path)}, which has a cluster's keys.\n`);
    await using opened = new AsyncDisposableStack();
    const scratch = opened.use(scratchDirectory()).path;
    let target: Nodes | undefined;
    const nodes = async () => (target ??= opened.use(await openTarget(values)));
    if (values.output === "") await nodes();
    const build: Build = {
      values,
      dir,
      dockerfile,
      ignore: patterns,
      buildArgs: Object.fromEntries(values["build-arg"].map(nameAndValue)),
      scratch,
      nodes,
      deliver: async (archive) =>
        values.output === "" ? importAndPrint(await nodes(), archive, names) : save(archive, names, values.output, scratch),
    };
    const { builder } = values;
    if (builder === "auto" || builder === "builtin") {
      const refusal = await buildBuiltIn(build);
      if (refusal === undefined) return;
      if (builder === "builtin" || dockerfile === undefined) throw refusal;
    }
    if (dockerfile === undefined) throw new UsageError(`--builder ${builder} needs a Dockerfile, and ${dir} has none`);
    await buildExternally(build, dockerfile, builder);
  },
});
