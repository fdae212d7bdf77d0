// The files and directories that the user names.
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, normalize, resolve } from "node:path";
import { readTextFile } from "../../platform/text-file.ts";
import { InputError } from "../model/manifest.ts";

/** A file or a directory. A base from Git is read from a copy, and named as the original. */
export interface Location {
  readonly path: string;
  readonly name: string;
}

export const STDIN = "-";

export const below = ({ path, name }: Location, child: string): Location => ({
  path: join(path, child),
  name: join(name, child),
});

export const isDirectory = (path: string): boolean =>
  existsSync(path) && statSync(path).isDirectory();

export const isChart = (path: string): boolean =>
  existsSync(join(path, "Chart.yaml")) || /\.(tgz|tar\.gz)$/i.test(path);

/** A path and its parents, up to the top of its Git repository. */
export function ancestorsOf(path: string): string[] {
  const isTop = dirname(path) === path || existsSync(join(path, ".git"));
  return isTop ? [path] : [path, ...ancestorsOf(dirname(path))];
}

/** The real path of the Git repository that has a path, or else "/". */
export const repositoryOf = (path: string): string => ancestorsOf(realpathSync(path)).at(-1)!;

export function locate(given: string, cwd: string): Location {
  if (given === STDIN) return { path: STDIN, name: "<stdin>" };
  const namesDirectory = /^(Chart\.yaml|kustomization\.ya?ml|Kustomization)$/.test(basename(given));
  const name = normalize(namesDirectory ? dirname(given) : given).replace(/(?<=.)\/$/, "");
  if (!existsSync(resolve(cwd, given))) throw new InputError(`${given}: no such file or directory`);
  return { path: resolve(cwd, name), name };
}

export function readText({ path, name }: Location): string {
  try {
    return readTextFile(path);
  } catch (error) {
    throw new InputError(`${name}: ${(error as Error).message}`);
  }
}
