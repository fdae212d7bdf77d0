// COPY and ADD, as BuildKit's file operations do them (solver/llbsolver/file, tonistiigi/fsutil).
import { posix } from "node:path";
import { bytesOf, quoted, resolveSymlinks, toByteString } from "../images/bytes.ts";
import { addArchive, isArchive } from "./add-archive.ts";
import type { BuildContext } from "./context.ts";
import { Unsupported } from "./dockerfile.ts";
import { type ImageRoot, type NewFile, type Owner, rootOwner } from "./image-root.ts";
import { compilePattern, hasWildcard, type IgnoreMatcher } from "./patterns.ts";

/** A file or directory that is copied. */
export interface Source {
  /** The name before symbolic links are resolved. */
  name: string;
  /** The path in the context after symbolic links are resolved. */
  path: string;
  file: NewFile;
}

/** The files that an argument names. @throws Error if a name without wildcards does not exist. */
export function sourcesOf(context: BuildContext, pattern: string): Source[] {
  const relative = posix.normalize(pattern);
  if (relative === ".." || relative.startsWith("../"))
    throw new Unsupported(`${pattern} is outside the build context`);
  // Links are followed as if the context were the root, so none leads out of it.
  const resolve = (path: string): string =>
    resolveSymlinks(path, (at) => context.find(at)?.linkname);
  const parts = relative.split("/").filter((part) => part !== "" && part !== ".");
  const wildcards = parts.some(hasWildcard) ? parts.splice(parts.findIndex(hasWildcard)) : [];
  let paths = [toByteString(`/${parts.join("/")}`)];
  if (wildcards.length > 0) paths = [resolve(paths[0]!)];
  if (wildcards.length > 0 && context.find(paths[0]!)?.type !== "directory")
    throw new Unsupported(
      `the directory of ${JSON.stringify(pattern)} is not in the build context`,
    );
  for (const name of wildcards.map((part) => compilePattern(part)))
    paths = paths
      .filter((path) => context.find(path)?.type === "directory")
      .flatMap((path) =>
        context
          .names(path)
          .flatMap((found) => (name.test(bytesOf(found).toString()) ? [`${path}/${found}`] : [])),
      );
  return paths.map((unresolved) => {
    const path = resolve(unresolved);
    const file = context.find(path);
    if (file === undefined)
      throw new Error(
        `${wildcards.length > 0 ? quoted(unresolved.slice(1)) : JSON.stringify(pattern)}: not found`,
      );
    return { name: posix.basename(unresolved), path, file };
  });
}

export interface CopyOptions {
  /** The absolute path in the image. */
  destination: string;
  /** Whether the destination is spelled as a directory, such as "app/" or ".". */
  isDirectory: boolean;
  /** From --chown, --chmod and --exclude. */
  owner: Owner | undefined;
  mode: number | undefined;
  excluded: IgnoreMatcher;
  /** For ADD: creates a directory for the content of an archive. */
  makeScratchDir: (() => string) | undefined;
}

/**
 * Copies a directory's content, or a file into a directory or to a file path. @throws Error if a
 * file and a directory conflict.
 */
export async function copySource(
  root: ImageRoot,
  context: BuildContext,
  { name, path, file }: Source,
  copy: CopyOptions,
): Promise<void> {
  const { destination, owner = rootOwner, mode, excluded, makeScratchDir } = copy;
  if (file.type !== "directory" && excluded.child(bytesOf(name).toString()).isIgnored)
    throw new Unsupported(
      `--exclude is supported for the content of directories, but it matches the source ${quoted(name)}`,
    );
  if (makeScratchDir !== undefined && file.type === "file" && (await isArchive(file.source!))) {
    if (copy.owner !== undefined)
      throw new Unsupported(
        "ADD --chown of an archive is not supported: its meaning depends on Docker's version",
      );
    return await addArchive(root, file.source!, destination, makeScratchDir());
  }
  const withOwnerAndMode = (entry: NewFile): NewFile => ({
    ...entry,
    ...owner,
    mode: entry.type === "symlink" ? entry.mode : (mode ?? entry.mode),
  });
  root.makeDirectories(copy.isDirectory ? destination : posix.dirname(destination), owner);
  // The destination may be a link to a path whose parents are missing.
  const target = root.resolve(destination);
  root.makeDirectories(file.type === "directory" ? target : posix.dirname(target || "/"), owner);
  if (file.type !== "directory")
    return root.put(
      root.isDirectory(target) ? `${target}/${name}` : target,
      withOwnerAndMode(file),
    );
  for (const [relativePath, entry] of context.files(path, excluded))
    root.put(target + relativePath, withOwnerAndMode(entry));
}
