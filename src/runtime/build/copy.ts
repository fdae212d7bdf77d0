// COPY and ADD: which files of the folder they mean, and where they go. Where
// something is there already, it goes as BuildKit does it (tonistiigi/fsutil, copy).
import { posix } from "node:path";
import { binary, bytesOf, follow } from "../images/bytes.ts";
import { linkTarget, statOf } from "../images/layer-folders.ts";
import type { ImageRoot, MadeFile, Owner } from "./image-root.ts";
import { fileAt, namesIn } from "./layer.ts";
import { hasWildcard, type Ignore, ignoring, matcher } from "./patterns.ts";

/** A file or folder that is copied. */
export interface Source {
  /** As it is named, which a link may have led elsewhere; "" for the whole folder. */
  name: string;
  /** Where it is on this machine. */
  path: string;
  /** Where it is in the folder that is built, without a slash before it. */
  inside: string;
}

const text = (name: string) => bytesOf(name).toString();

/** The folder that is built. Paths in it are as those of an image. */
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

  /** What a pattern means; a name without wildcards has to be there. @throws Error if it isn't. */
  sources(pattern: string): Source[] {
    const relative = posix.normalize(pattern).replace(/^\/+|\/$/g, "");
    if (relative === ".." || relative.startsWith("../")) throw new Error(`${pattern} is outside the build context`);
    const paths = hasWildcard(relative) ? this.#matching(relative.split("/")) : [`/${binary(relative.replace(/^\.$/, ""))}`];
    const found = paths.map((path) => this.#source(path)).filter((s) => s !== undefined);
    if (found.length === 0 && !hasWildcard(relative)) throw new Error(`${JSON.stringify(pattern)}: not found`);
    return found.filter(({ name, path }) => name === "" || statOf(path)?.isDirectory() || !this.#excluded(text(name)));
  }

  /** What is in a folder, and isn't left out, with its path in that folder. */
  *content(folder: Source, under = ""): Generator<[path: string, file: MadeFile]> {
    for (const name of namesIn(folder.path + under)) {
      const path = `${under}/${name}`;
      const [inContext, inSource] = [text((folder.inside + path).replace(/^\//, "")), text(path.slice(1))];
      const [isIgnored, isExcluded] = [this.#ignored(inContext), this.#excluded(inSource)];
      if ((isIgnored && !this.#ignored.mayKeepBelow(inContext)) || (isExcluded && !this.#excluded.mayKeepBelow(inSource))) continue;
      const file = fileAt(folder.path + path);
      if (file === undefined) continue;
      const below = file.type === "directory" ? [...this.content(folder, path)] : [];
      // A folder that is left out comes only with what is kept in it.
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
    // Links are followed as if the folder were the root, so none leads out of it.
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
  /** Its place in the image, from the root on. */
  path: string;
  /** Whether it is written as a folder. */
  isFolder: boolean;
  owner: Owner;
  /** Of all that is copied; each file's own if absent. */
  mode?: number;
}

/** Copies a folder's content, or a file into a folder or to a name. @throws Error where something else is in the way. */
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
