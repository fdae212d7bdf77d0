// The files that a Corefile refers to. They are on disk, or are keys of its ConfigMap, which a
// CoreDNS pod would see in /etc/coredns.
import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { UpstreamAddress } from "./model/upstream.ts";
import { ReloadingFile } from "./reloading-file.ts";
import { reloadingResolvConf } from "./resolv-conf.ts";

export interface Files {
  /** The latest contents, or "" if the file has never existed. */
  text(path: string): string;
  /** Parses the file as a resolv.conf. */
  servers(path: string, now: number): readonly UpstreamAddress[];
  /** Throws an Error with a user-facing message if the file does not exist. */
  read(path: string): string;
  /** Throws if the Corefile cannot refer to this path. */
  validatePath(path: string): void;
  /** The contents of the files that match an `import` pattern, such as "conf.d/*.conf", by path. */
  readGlob(pattern: string): ReadonlyMap<string, string>;
}

const wildcards: Readonly<Record<string, string>> = { "*": "[^/]*", "?": "[^/]" };

/** A class such as [a-z] means the same in both. */
const globToRegExp = (glob: string): RegExp =>
  new RegExp(`^${glob.replace(/[^\w[\]-]/gu, (c) => wildcards[c] ?? RegExp.escape(c))}$`);

/** Keeps one reloading reader per path. */
function reloadingReaders(
  text: (path: string) => (now: number) => string,
): Pick<Files, "text" | "servers"> {
  const texts = new Map<string, (now: number) => string>();
  const lists = new Map<string, (now: number) => readonly UpstreamAddress[]>();
  const textOf = (path: string) => texts.getOrInsertComputed(path, text);
  return {
    text: (path) => textOf(path)(Date.now()),
    servers(path, now) {
      const list = lists.getOrInsertComputed(path, () => reloadingResolvConf(textOf(path)));
      return list(now);
    },
  };
}

/** Returns where this process finds an absolute path of the Corefile's file system. */
export type Locate = (path: string) => string;

/** Resolves relative paths against `directory`. */
export function diskFiles(directory: string, locate: Locate = (path) => path): Files {
  const resolvePath = (path: string) => locate(resolve(directory, path));
  const texts = new Map<string, { file: ReloadingFile; last: string }>();
  return {
    ...reloadingReaders((path) => {
      const file = new ReloadingFile(resolvePath(path));
      return (now) => file.text(now);
    }),
    text(path) {
      const kept = texts.getOrInsertComputed(path, () => ({
        file: new ReloadingFile(resolvePath(path)),
        last: "",
      }));
      const text = kept.file.text(Date.now());
      // As in CoreDNS, a hosts file that is removed keeps its entries.
      if (kept.file.exists) kept.last = text;
      return kept.last;
    },
    read: (path) => readFileSync(resolvePath(path), "utf8"),
    validatePath: () => {},
    readGlob(pattern) {
      const [dir, matches] = [dirname(resolvePath(pattern)), globToRegExp(basename(pattern))];
      let names: string[] = [];
      try {
        names = readdirSync(dir).filter((name) => matches.test(name));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
      return new Map(
        names.sort().map((name) => [join(dir, name), readFileSync(join(dir, name), "utf8")]),
      );
    },
  };
}

const CONFIG_DIRECTORY = "/etc/coredns/";
const RESOLV_CONF = "/etc/resolv.conf";

/** @param resolvConf The host's resolv.conf, which a CoreDNS pod would inherit. */
export function configMapFiles(data: Readonly<Record<string, string>>, resolvConf: string): Files {
  const keyOf = (path: string) =>
    path.startsWith("/")
      ? path.startsWith(CONFIG_DIRECTORY)
        ? path.slice(CONFIG_DIRECTORY.length)
        : undefined
      : path;
  const hostResolvConf = new ReloadingFile(resolvConf);
  const validatePath = (path: string) => {
    // /etc/hosts is allowed but treated as empty, because the /etc/hosts of a CoreDNS pod has no
    // useful entries.
    if (path !== RESOLV_CONF && path !== "/etc/hosts" && keyOf(path) === undefined)
      throw new Error(
        `${path} cannot be read by a Corefile in a ConfigMap: add it to the ConfigMap and refer to it as ${CONFIG_DIRECTORY}KEY`,
      );
  };
  return {
    ...reloadingReaders(
      (path) => (now) =>
        path === RESOLV_CONF ? hostResolvConf.text(now) : (data[keyOf(path) ?? ""] ?? ""),
    ),
    validatePath,
    read(path) {
      validatePath(path);
      const text = data[keyOf(path) ?? ""];
      if (text === undefined) throw new Error(`the ConfigMap has no key ${keyOf(path) ?? path}`);
      return text;
    },
    readGlob(pattern) {
      const matches = globToRegExp(keyOf(pattern) ?? pattern);
      return new Map(
        Object.entries(data).filter(([key]) => key !== "Corefile" && matches.test(key)),
      );
    },
  };
}
