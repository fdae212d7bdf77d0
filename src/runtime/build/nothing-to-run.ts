// Finds out whether a container of a built image could start by itself. If not, that is no error:
// a pod can set a command, or mount the image as a volume.
import { statSync } from "node:fs";
import { posix } from "node:path";
import { readArchive } from "../images/archive.ts";
import { ENTRYPOINT } from "../images/bun-entrypoint.ts";
import { resolveSymlinks, toByteString } from "../images/bytes.ts";
import type { ProcessDefaults } from "../images/oci.ts";
import { filesOfTars } from "./base-files.ts";
import type { FileInfo, ImageFiles } from "./image-root.ts";

export type FileFinder = Pick<ImageFiles, "find">;

export const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const SOURCE_FILE = /^[\w./][\w./-]*\.[cm]?[jt]sx?$/;

const REMEDY = "A pod must set a command, or mount the image as a volume";

/** Bytes. Reading the layers of a larger archive would slow its build noticeably. */
const MAX_READ_ARCHIVE = 64 << 20;

/** The files of another builder's result, if it is small and has all its layers. */
export async function filesOfArchive(
  file: string,
  scratch: string,
): Promise<FileFinder | undefined> {
  if (statSync(file).size > MAX_READ_ARCHIVE) return undefined;
  const { layers } = (await readArchive(file, scratch, ["image"]))[0]!;
  return layers.every((layer) => layer !== undefined) ? await filesOfTars(layers) : undefined;
}

function fileAt(files: FileFinder, directory: string, name: string): FileInfo | undefined {
  const path = toByteString(posix.resolve("/", directory, name));
  try {
    return files.find(resolveSymlinks(path, (at) => files.find(at)?.linkname || undefined));
  } catch {
    // A loop of links.
    return undefined;
  }
}

function programProblem(
  files: FileFinder,
  program: string,
  { Env, WorkingDir = "/" }: ProcessDefaults,
): string | undefined {
  const path = Env?.findLast((each) => each.startsWith("PATH="))?.slice(5) ?? DEFAULT_PATH;
  const directories = program.includes("/") ? [""] : path.split(":");
  const found = directories
    .flatMap((each) => fileAt(files, posix.resolve("/", WorkingDir, each), program) ?? [])
    .filter(({ type }) => type !== "directory");
  if (found.length === 0) return program.includes("/") ? "the image lacks" : "is not in its PATH";
  return found.some(({ mode }) => mode & 0o111) ? undefined : "is not executable";
}

/** @param files the image's files, if the builder knows them */
export function whyNothingToRun(config: ProcessDefaults, files?: FileFinder): string | undefined {
  const words = [...(config.Entrypoint ?? []), ...(config.Cmd ?? [])];
  const [program] = words;
  if (!program) return `it has no CMD or ENTRYPOINT. ${REMEDY}`;
  // The Bun image's entrypoint, like that of Bun's and Node.js' own, passes a file to the runtime.
  const args = program === ENTRYPOINT ? words.slice(1) : words;
  if (args.length === 0 || args.join() === "bun")
    return `it has no CMD, so its entrypoint gets no program. ${REMEDY}`;
  if (!files) return undefined;
  const problem = programProblem(files, program, config);
  if (problem) return `its command is ${program}, which ${problem}`;
  const source = args.find((word) => !/^(bun|node|run)$/.test(word)) ?? "";
  if (
    SOURCE_FILE.test(source) &&
    source !== program &&
    !fileAt(files, config.WorkingDir ?? "/", source)
  )
    return `its command names ${source}, which the image lacks`;
  return undefined;
}
