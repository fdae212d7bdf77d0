// The flags of `kubun run`. Most are those of `up`, which gets them as they were written.
import { bool, type Flag, type FlagTable, optionalText, parseFlags } from "../model/flags.ts";
import { allFlags } from "../up/flags.ts";

/** These say where a cluster lives and how its process runs, which `run` decides. */
const DECIDED = /^(name|data-dir|kubeconfig|detach|detached-child|preload|request|control-plane-only)$/;

/** Where `run` has another default. */
const help: Readonly<Record<string, string>> = {
  nodes: "number of nodes that run containers (default: none)",
  "simulated-nodes": "number of simulated nodes, whose pods report Running without containers (default: 1 without --nodes)",
  port: "TCP port of the API server (default: a free one)",
  testing: "serve 'kubun fault' and 'kubun clock' (default: true with a single control plane)",
};

const passedOn: FlagTable = Object.fromEntries(
  Object.entries(allFlags as FlagTable)
    .filter(([name]) => !DECIDED.test(name))
    .map(([name, flag]) => [name, help[name] ? { ...flag, help: help[name], show: () => "" } : flag]),
);

const own = {
  from: optionalText("SOURCE", "name or data directory of a cluster to start a copy of, with its nodes and settings"),
  "keep-on-failure": optionalText("DIR", "if the command fails, save the logs, events and objects in a new directory below this one"),
  "as-user": bool(false, "under sudo, run the command as the user who ran sudo, with their environment"),
  // Set for the process that starts and deletes the cluster.
  keeper: { ...bool(false, ""), hidden: true },
};

export const runFlags = { ...passedOn, ...own } as typeof own;

/** The flags for `up`, but for its data directory. `argv` follows "kubun run". */
export function upArguments(argv: readonly string[]): string[] {
  const written: string[] = [];
  const recorded = (name: string, flag: Flag<unknown>): Flag<unknown> => ({
    ...flag,
    parse(text) {
      written.push(`--${name}=${text}`);
      return flag.parse(text);
    },
  });
  const flags = { ...Object.fromEntries(Object.entries(passedOn).map(([name, flag]) => [name, recorded(name, flag)])), ...own };
  const { values, given } = parseFlags({ name: "run", flags, passesOn: true, maxArguments: Number.POSITIVE_INFINITY }, argv);
  const decidesNodes = ["from", "config", "nodes", "runtime", "container-runtime-endpoint"].some((name) => given.has(name));
  return [
    // Of a flag that is repeated, the last one counts.
    "--port=0",
    ...(values["control-planes"] === 1 ? ["--testing"] : []),
    ...(decidesNodes ? [] : ["--control-plane-only", "--simulated-nodes=1"]),
    ...written,
  ];
}
