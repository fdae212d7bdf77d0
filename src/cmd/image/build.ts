// `kubun image build`

import { existsSync, mkdtempSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { type BaseSources, openBase } from "../../cluster/images/builders/bases.ts";
import { type BuildFlag, layerDigestsDir } from "../../cluster/images/builders/builder.ts";
import { buildWith } from "../../cluster/images/builders/external.ts";
import { explainFullDisk } from "../../cluster/model/full-disk.ts";
import { chownToSudoUser } from "../../cluster/model/owner.ts";
import { writeDurableStream } from "../../platform/files.ts";
import { realPath } from "../../platform/real-path.ts";
import { standardInput } from "../../platform/runtime/stdin.ts";
import { which } from "../../platform/runtime/which.ts";
import type { BuildArgs } from "../../runtime/build/arguments.ts";
import {
  type BaseImage,
  buildImage,
  findDockerfile,
  isUnsupported,
  saveArchive,
} from "../../runtime/build/build.ts";
import { BuildContext } from "../../runtime/build/context.ts";
import { copiedCredentials } from "../../runtime/build/copied-credentials.ts";
import { nameAndValue } from "../../runtime/build/dockerfile.ts";
import { emptySubmodules, workTreeOf } from "../../runtime/build/git.ts";
import { LayerDigests } from "../../runtime/build/layer-digests.ts";
import { type FileFinder, whyNothingToRun } from "../../runtime/build/nothing-to-run.ts";
import { ignoreLines, readBuildFile } from "../../runtime/build/patterns.ts";
import { isPackage, openProject, whyNoCommand } from "../../runtime/build/project.ts";
import { renamedArchive } from "../../runtime/build/rewrite-archive.ts";
import { type Selection, selectFiles } from "../../runtime/build/selection.ts";
import { inspectArchive } from "../../runtime/images/archive.ts";
import { MISSING_LABEL, missingFilesWarning } from "../../runtime/images/bun-userland.ts";
import { quoted, toByteString } from "../../runtime/images/bytes.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import {
  bool,
  choice,
  command,
  type Flag,
  type FlagValues,
  text,
  UsageError,
} from "../model/flags.ts";
import { builderFlags, givenBuilderFlags, repeatableFlag } from "./build-flags.ts";
import { FullDiskError, finishImport, importInto, warn } from "./deliver.ts";
import { checkedTag } from "./names.ts";
import { spool, withProgress, withTransferProgress } from "./progress.ts";
import { scratchDirectory } from "./scratch.ts";
import { describeSelection } from "./selection.ts";
import { takeResult } from "./take-result.ts";
import { type OpenNodes, openAllNodes } from "./targets.ts";

const buildArg: Flag<readonly string[]> = {
  ...repeatableFlag("NAME[=VALUE]", "value of an ARG instruction, by default from the environment"),
  parse: (s) => {
    if (!/^[^\s=]+(=|$)/.test(s))
      throw new Error("must be NAME=VALUE, or the NAME of an environment variable");
    return s.includes("=") || process.env[s] !== undefined ? [s] : [];
  },
};

const output: Flag<string> = {
  ...text("FILE", "", "write an archive to this file instead of importing the image"),
  short: "o",
  parse: (s) => {
    // In Docker, these values select other output types.
    if (
      s === "-" ||
      /(^|,)(type|dest)=/.test(s) ||
      s.endsWith("/") ||
      statSync(s, { throwIfNoEntry: false })?.isDirectory()
    )
      throw new Error(
        "must be the name of a file, such as app.tar: the only output is an image archive",
      );
    return s;
  },
};

const flags = {
  ...clusterFlags,
  tag: { ...repeatableFlag("NAME", "name and tag of the image (required)"), short: "t" },
  file: {
    ...text(
      "FILE",
      "",
      "path of the Dockerfile, or - for standard input (default: DIR/Dockerfile or DIR/Containerfile)",
    ),
    short: "f",
  },
  "build-arg": buildArg,
  output,
  iidfile: text("FILE", "", "write the image's ID to this file; a pod can use that as its image"),
  builder: choice(
    ["auto", "builtin", "docker", "podman", "buildah"],
    "auto",
    "what builds the image; auto is the first of these that is there and supports the Dockerfile",
  ),
  "no-cache": bool(false, "do not use cached layers"),
  quiet: { ...bool(false, "do not show the steps of the build"), short: "q" },
  progress: choice(
    ["auto", "plain", "tty", "quiet"],
    "auto",
    "how Docker shows the steps of the build",
  ),
  ...builderFlags,
};

type Values = FlagValues<typeof flags>;

interface Build {
  values: Values;
  context: BuildContext;
  dockerfile: string | undefined;
  buildArgs: BuildArgs;
  sources: BaseSources;
  /** Whether the archive may lack the layers that the nodes have. */
  importerKeepsLayers: boolean;
  /** Imports or saves the result. */
  importOrSave(archive: string, files?: FileFinder): Promise<void>;
}

/** Resolves to the reason if the built-in builder does not support the build. */
async function buildBuiltIn({
  values,
  context,
  dockerfile,
  buildArgs,
  sources,
  importerKeepsLayers,
  importOrSave,
}: Build): Promise<Error | undefined> {
  const [flag] = givenBuilderFlags(values);
  if (flag !== undefined)
    return new UsageError(
      `--${flag[0]} needs a Dockerfile, and Docker, Podman or Buildah to build it`,
    );
  let opened: BaseImage | undefined;
  const base = async (name: string) =>
    (opened ??= await openBase(name, sources, values.output !== ""));
  const options = {
    dir: context.dir,
    name: values.tag[0]!,
    file: dockerfile,
    context,
    buildArgs,
    base,
    importerKeepsLayers,
  };
  const build = (digests?: LayerDigests) =>
    buildImage({ ...options, digests }, ({ archive, files }) => importOrSave(archive, files));
  const digests = values["no-cache"] ? undefined : new LayerDigests(layerDigestsDir());
  try {
    await build(digests).catch((error: unknown) => {
      if (!digests?.wasUsed || error instanceof FullDiskError) throw error;
      // A node may lack a layer that was left out: it is new, or the image was removed.
      return build();
    });
    const missing = opened?.config.config?.Labels?.[MISSING_LABEL];
    if (missing) warn(missingFilesWarning(missing));
    return undefined;
  } catch (error) {
    if (isUnsupported(error)) return error;
    throw error;
  }
}

/** The flags for Docker, Podman or Buildah. */
function externalBuilderFlags(values: Values): BuildFlag[] {
  // A --build-arg without a value is passed by name only, so that its value does not appear in the
  // process list.
  const passed = [
    ...values["build-arg"].map((given): BuildFlag => ["build-arg", given]),
    ...givenBuilderFlags(values),
  ];
  if (values["no-cache"]) passed.push(["no-cache"]);
  passed.push(
    values.quiet || values.progress === "quiet" ? ["quiet"] : ["progress", values.progress],
  );
  return passed;
}

/** The file that -f names. */
async function givenDockerfile(file: string, scratch: string): Promise<string | undefined> {
  if (file !== "-") return file === "" ? undefined : resolve(file);
  const copy = join(scratch, "Dockerfile");
  await spool("reading", standardInput(), copy);
  return copy;
}

/** Scans the build context. A project without a Dockerfile gets one, in `scratch`. */
async function openDirectory(
  dir: string,
  dockerfile: string | undefined,
  scratch: string,
  report: (choice: string) => void,
): Promise<Pick<Build, "context" | "dockerfile"> & { selection?: Selection; noCommand?: string }> {
  if (dockerfile !== undefined) return { context: new BuildContext(dir, dockerfile), dockerfile };
  if (!which("git") && workTreeOf(realPath(dir)))
    warn("git is not installed, so the build also copies the files that Git ignores");
  const project = isPackage(dir) ? await openProject(dir) : undefined;
  if (project) {
    report("a Bun project: the image runs 'bun run start' in /app");
    for (const warning of project.warnings) warn(warning);
    const generated = join(scratch, "Dockerfile");
    writeFileSync(generated, project.dockerfile);
    return { ...project, dockerfile: generated };
  }
  const lines = ignoreLines(dir, undefined);
  const selection = await selectFiles(dir, lines);
  const context = new BuildContext(dir, undefined, lines, selection.leftOut);
  report("a root file system: the image has only the directory's files");
  return { context, dockerfile, selection, noCommand: whyNoCommand(context) };
}

function checkDirectoryOf(file: string): void {
  if (!existsSync(dirname(file)))
    throw new UsageError(`cannot write ${file}: the directory ${dirname(file)} does not exist`);
}

/** Creates a file that belongs to the user, also under sudo, unless it exists. */
async function createForUser(file: string): Promise<void> {
  if (existsSync(file)) return;
  checkDirectoryOf(file);
  await using created = await open(realPath(file), "wx");
  chownToSudoUser(created.fd);
}

/** Writes the image under all of its names. */
async function save(
  archive: string,
  names: readonly string[],
  file: string,
  scratch: string,
): Promise<void> {
  const renamed = await renamedArchive(archive, names, join(scratch, "renamed"));
  checkDirectoryOf(file);
  const existing = statSync(file, { throwIfNoEntry: false });
  // A failure leaves an earlier archive whole. A device or a pipe is written in place.
  const saved =
    existing?.isFile() === false
      ? saveArchive(renamed, file)
      : writeDurableStream(realPath(file), existing?.mode ?? 0o666, (output) => {
          chownToSudoUser(output.fd);
          return saveArchive(renamed, file, output);
        });
  await withProgress("writing", () => "", saved).catch((error: unknown) => {
    throw explainFullDisk(error, dirname(resolve(file)));
  });
}

async function run(values: Values, directory: string | undefined): Promise<void> {
  if (values.iidfile !== "") {
    // After a failed build, a script must not deploy the previous image.
    await createForUser(values.iidfile);
    writeFileSync(values.iidfile, "");
  }
  if (directory === undefined) throw new UsageError("expected the directory to build");
  if (values.tag.length === 0)
    throw new UsageError("image build needs a name for the image: -t NAME");
  if (!existsSync(directory) && /^-$|^[a-z]+:\/\/|^git@/.test(directory))
    throw new UsageError(
      `the context must be a directory: unpack or clone ${directory === "-" ? "it" : directory} first`,
    );
  const names = [
    ...new Set(values.tag.map((name) => normalizeReference(checkedTag(name, "flag --tag")))),
  ];
  await using resources = new AsyncDisposableStack();
  const scratch = resources.use(await scratchDirectory()).path;
  const dir = resolve(directory);
  const ownDockerfile = findDockerfile(dir, await givenDockerfile(values.file, scratch));
  const { context, dockerfile, selection, noCommand } = await openDirectory(
    dir,
    ownDockerfile,
    scratch,
    (choice) => {
      if (!values.quiet) process.stderr.write(`Without a Dockerfile, building ${choice}.\n`);
    },
  );
  for (const path of ownDockerfile
    ? copiedCredentials(context, readBuildFile(ownDockerfile))
    : selection!.logins)
    warn(
      `the build copies ${quoted(path.slice(1))}, which may hold secrets. To leave it out, add it to .dockerignore`,
    );
  for (const path of selection ? await emptySubmodules(context.dir) : [])
    if (context.find(toByteString(`/${path}`)))
      warn(`the submodule ${path} is empty: run 'git submodule update --init --recursive'`);
  // Also with --quiet, the application may need a file that is left out.
  process.stderr.write(describeSelection(values.quiet ? [] : context.sensitivePaths, selection));
  if (values.output === "" && names.every((name) => name.endsWith(":latest")))
    warn(
      "a pod pulls the tag latest from a registry, unless it sets imagePullPolicy. Use another, as in -t NAME:1",
    );
  let opening: Promise<OpenNodes> | undefined;
  const nodes = () =>
    (opening ??= openAllNodes(values, { writes: values.output === "" }).then((target) =>
      resources.use(target),
    ));
  const importer = values.output === "" ? await nodes() : undefined;
  const build: Build = {
    values,
    context,
    dockerfile,
    buildArgs: new Map(
      values["build-arg"]
        .map(nameAndValue)
        .map(([name, value]) => [name, value ?? process.env[name]!]),
    ),
    sources: {
      // An archive can be built without a cluster.
      cluster: () => nodes().catch(() => undefined),
      showPullProgress: (name, target, pull) =>
        withTransferProgress(`pulling ${name}`, target, pull),
      scratch,
    },
    importerKeepsLayers: importer?.owner?.cluster.runtime === "embedded",
    async importOrSave(archive, files) {
      if (importer)
        await finishImport(importer, await importInto(importer, archive, names), values.quiet);
      else await save(archive, names, values.output, scratch);
      // The tag may already be another build's, so the ID comes from the archive.
      const { id, config } = await inspectArchive(archive, mkdtempSync(join(scratch, "id-")));
      if (values.iidfile !== "") writeFileSync(values.iidfile, id);
      const reason = noCommand ?? whyNothingToRun(config.config ?? {}, files);
      if (reason !== undefined) warn(`the image has nothing to run: ${reason}`);
    },
  };
  const { builder } = values;
  if (builder === "auto" || builder === "builtin") {
    const unsupportedError = await buildBuiltIn(build);
    if (unsupportedError === undefined) return;
    // The lines of a generated Dockerfile mean nothing to the user.
    if (ownDockerfile === undefined) throw unsupportedError.cause;
    if (builder === "builtin") throw unsupportedError;
  }
  if (ownDockerfile === undefined)
    throw new UsageError(`--builder ${builder} needs a Dockerfile, and ${context.dir} has none`);
  const result = await buildWith(builder, {
    ...build,
    dockerfile: readBuildFile(ownDockerfile),
    flags: externalBuilderFlags(values),
    resources,
  });
  await takeResult(result, { scratch, names, importer, importOrSave: build.importOrSave });
}

export default command({
  name: "image build",
  summary: "Builds an image from a directory and imports it into every node",
  description: `A Dockerfile that only copies files and sets metadata needs no other program.
For any other, kubun tries Docker, Podman and Buildah, in that order.
If none is installed, kubun installs Buildah.
Base images that the cluster has are not pulled.
Without a Dockerfile, the image runs the start script of DIR/package.json on Bun.
Without either, DIR becomes the image's root file system.
Both leave out .git, .env files and private keys, and what Git ignores
except dependencies, build output and imported files.`,
  usage: "DIR -t NAME",
  examples: [
    [
      "kubun image build . -t app:1",
      "Build the Dockerfile or the project in the current directory",
    ],
    [
      "kubun image build . -t app:test --target test --build-arg VERSION=2",
      "Build one stage, with a build argument",
    ],
    [
      "kubun image build . -t app:1 -o app.tar.gz",
      "Write an archive instead of importing the image",
    ],
  ],
  maxArguments: 1,
  flags,
  run: (values, [directory]) =>
    run(values, directory).catch((error: unknown) => {
      // The other disks have been named, and those errors are of other classes.
      const isNamed = error instanceof FullDiskError || error instanceof UsageError;
      throw isNamed ? error : explainFullDisk(error, tmpdir(), "set TMPDIR to another directory");
    }),
});
