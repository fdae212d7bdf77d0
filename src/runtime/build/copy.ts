// Resolves the sources and destinations of COPY and ADD. Conflicts are handled as in BuildKit (tonistiigi/fsutil).
import { posix } from "node:path";
import { binary, bytesOf, follow } from "../images/bytes.ts";
import { linkTarget, statOf } from "../images/layer-folders.ts";
import type { ImageRoot, MadeFile, Owner } from "./image-root.ts";
import { fileAt, namesIn } from "./layer.ts";
import { hasWildcard, type Ignore, ignoring, matcher } from "./patterns.ts";

/** A file or directory that is copied. */
export interface Source {
  /** The name before resolving symbolic links; "" for the whole context. */
  name: string;
  /** The host path. */
  path: string;
  /** The path relative to the build context. */
  inside: string;
}

const text = (name: string) => bytesOf(name).toString();

/** The build context. Paths use the same encoding as image paths. */
export class Context {
  readonly #folder: string;
  readonly #ignored: Ignore;
  readonly #excluded: Ignore;

  /**
   * @param ignored patterns that are relative to the directory
   * @param excluded those of COPY --exclude, which are relative to each source
   */
  constructor(folder: string, ignored: readonly string[], excluded: readonly string[] = []) {
    this.#folder = binary(folder);
    this.#ignored = ignoring(ignored);
    this.#excluded = ignoring(excluded);
  }

  /** Everything that is not left out, each directory before its content. */
  files(): Generator<[path: string, file: MadeFile]> {
    return this.content({ name: "", path: this.#folder, inside: "" });
  }

  /** Expands a pattern. @throws Error if a name without wildcards does not exist. */
  sources(pattern: string): Source[] {
    const relative = posix.normalize(pattern).replace(/^\/+|\/$/g, "");
    if (relative === ".." || relative.startsWith("../")) throw new Error(`${pattern} is outside the build context`);
    const paths = hasWildcard(relative) ? this.#matching(relative.split("/")) : [`/${binary(relative.replace(/^\.$/, ""))}`];
    const found = paths.map((path) => this.#source(path)).filter((s) => s !== undefined);
    if (found.length === 0 && !hasWildcard(relative)) throw new Error(`${JSON.stringify(pattern)}: not found`);
    return found.filter(({ name, path }) => name === "" || statOf(path)?.isDirectory() || !this.#excluded(text(name)));
  }

  /** Yields a directory's included files with their relative paths. */
  *content(folder: Source, under = ""): Generator<[path: string, file: MadeFile]> {
    for (const name of namesIn(folder.path + under)) {
      const path = `${under}/${name}`;
      const [inContext, inSource] = [text((folder.inside + path).replace(/^\//, "")), text(path.slice(1))];
      const [isIgnored, isExcluded] = [this.#ignored(inContext), this.#excluded(inSource)];
      if ((isIgnored && !this.#ignored.mayKeepBelow(inContext)) || (isExcluded && !this.#excluded.mayKeepBelow(inSource))) continue;
      const file = fileAt(folder.path + path);
      if (file === undefined) continue;
      const below = file.type === "directory" ? [...this.content(folder, path)] : [];
      // An excluded directory is copied only if some of its content is included.
      if (!(isIgnored || isExcluded) || below.length > 0) yield [path, file];
      yield* below;
    }
  }

  #matching(parts: readonly string[]): string[] {
    let found = [""];
    for (const part of parts) {
      const pattern = matcher(part);
      const isFolder = (at: string) => statOf(this.#folder + at)?.isDirectory() ?? false;
      found = found.filter(isFolder).flatMap((at) =>
        namesIn(this.#folder + at)
          .filter((name) => pattern.test(text(name)))
          .map((name) => `${at}/${name}`),
      );
    }
    return found;
  }

  #source(path: string): Source | undefined {
    // Links are followed as if the directory were the root, so none leads out of it.
    const real = follow(path, (at) => linkTarget(this.#folder + at));
    const stats = statOf(this.#folder + real);
    const inside = real.slice(1);
    const isFolder = stats?.isDirectory() ?? false;
    if (stats === undefined || (inside !== "" && this.#ignored(text(inside)) && !(isFolder && this.#ignored.mayKeepBelow(text(inside)))))
      return undefined;
    return { name: posix.basename(path), path: this.#folder + real, inside };
  }
}

export interface Target {
  /** The absolute path in the image. */
  path: string;
  /** Whether it is written as a directory. */
  isFolder: boolean;
  owner: Owner;
  /** Overrides the mode of all copied files. */
  mode?: number;
}

/** Copies a directory's content, or a file into a directory or to a name. @throws Error where something else is in the way. */
export function copyTo(root: ImageRoot, context: Context, sources: readonly Source[], target: Target): void {
  const { owner, mode } = target;
  const adapted = (file: MadeFile): MadeFile => ({ ...file, ...owner, mode: mode ?? file.mode });
  root.makeFolders(target.isFolder ? target.path : posix.dirname(target.path), owner);
  const place = root.resolve(target.path);
  for (const source of sources) {
    const file = fileAt(source.path);
    if (file === undefined) throw new Error(`${JSON.stringify(text(source.name))} is a socket`);
    if (file.type !== "directory") {
      root.put(root.isFolder(place) ? `${place}/${source.name}` : place, adapted(file));
      continue;
    }
    root.makeFolders(place, owner);
    for (const [path, inside] of context.content(source)) root.put(place + path, adapted(inside));
  }
}
