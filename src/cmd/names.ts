// Resolves the command to run, from the arguments (`kubun <command>`) or from the name that the
// program was invoked as (kube-apiserver, kubelet, …).
import { basename } from "node:path";
import { componentNames } from "../components/model/component-names.ts";
import { type CommandEntry, namesOf } from "./model/row.ts";
import { commands } from "./table.ts";

/** Upstream's program names, for links to one executable. */
export const aliases: Record<string, string> = {
  ...Object.fromEntries(Object.entries(componentNames).map(([command, name]) => [name, command])),
  etcdutl: "store",
  flanneld: "flannel",
  kubelet: "kubelet",
};

/**
 * The commands for symlink names. "calico" is not an alias, because `kubun calico` is the prefix of
 * several commands.
 */
const links: Record<string, string> = {
  ...aliases,
  kind: "kind",
  kubeadm: "kubeadm",
  crictl: "crictl",
  calico: "calico cni",
  "calico-ipam": "calico cni ipam",
  "calico-node": "calico node",
};

/**
 * The names under which projects keep their own copy of kind: kind-v0.32.0, kind_0.32.0,
 * kind-linux-amd64.
 */
const KIND_DOWNLOAD = /^kind[-_@](v?\d|linux).*/;

function longestMatch(words: readonly string[]): CommandEntry | undefined {
  for (let n = Math.min(words.length, 3); n > 0; n--) {
    const row = commands.find((c) => namesOf(c).includes(words.slice(0, n).join(" ")));
    if (row) return row;
  }
  return undefined;
}

/** The command with the longest name that the words begin with. */
export const commandOf = (words: readonly string[]): CommandEntry | undefined =>
  longestMatch(words) ?? longestMatch([aliases[words[0] ?? ""] ?? "", ...words.slice(1)]);

/**
 * Moves a subcommand in front of the flags: "image --data-dir DIR list" becomes "image list
 * --data-dir DIR".
 */
function subcommandFirst(words: string[]): string[] {
  if (commandOf(words) !== undefined) return words;
  let at = 1;
  while (words[at]?.startsWith("-"))
    at += /^(--[^=]+|-.)$/.test(words[at]!) && !/^(-h|--help)$/.test(words[at]!) ? 2 : 1;
  const name = [words[0] ?? "", words[at] ?? ""];
  return commandOf(name) === undefined ? words : [...name, ...words.slice(1).toSpliced(at - 1, 1)];
}

/**
 * "kubun help up" is "kubun up --help", and "kubun --version" is "kubun version", as with kubectl
 * and kind.
 */
function expandShorthands([first, ...rest]: readonly string[]): string[] {
  if (first === "help" && rest.length > 0 && !rest[0]!.startsWith("-")) return [...rest, "--help"];
  if (first === "calico-node") return ["calico", "node", ...rest];
  return first === undefined ? [] : [first === "--version" ? "version" : first, ...rest];
}

/**
 * Returns the command implied by the name that the program was invoked as, such as "apiserver" for
 * a kube-apiserver symlink.
 */
function calledAs(): string | undefined {
  // bin/kubun passes the name that it was called by, which is lost when it executes Bun. Child
  // processes must not inherit it.
  const names = [process.env.KUBUN_CALLED, process.argv0, process.argv[1]];
  delete process.env.KUBUN_CALLED;
  return names
    .map((name) => links[basename(name ?? "").replace(KIND_DOWNLOAD, "kind")])
    .find((command) => command !== undefined);
}

export interface Invocation {
  /** The words that this process was started with, the command's name first. */
  words: string[];
  /** Whether the command is the name of the program, as with a link named kubelet. */
  isByLink: boolean;
}

export function processInvocation(): Invocation {
  const called = calledAs();
  const argv = process.argv.slice(2);
  // Upstream's -v prints the version, where kubun's would start a node.
  if (called === "calico node" && argv.join() === "-v") argv[0] = "--version";
  const words = called ? [...called.split(" "), ...argv] : subcommandFirst(expandShorthands(argv));
  return { words, isByLink: called !== undefined };
}
