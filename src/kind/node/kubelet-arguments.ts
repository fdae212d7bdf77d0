// Reads the kubelet's arguments from the files of a kind cluster's node.
import { join } from "node:path";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import { expandConfig, type Warn, withoutFieldInErrors } from "../../components/model/arguments.ts";
import { readText } from "../../platform/files.ts";
import { Arguments, parseCommandLine } from "../kubeadm/command-line.ts";
import { EXTRA_ARGS_FILE } from "../kubeadm/node.ts";

export const NODE_KUBELET_DIR = "/var/lib/kubelet";
export const CONFIG_FILE = "config.yaml";
export const FLAGS_FILE = "kubeadm-flags.env";

/** The words of a variable in a file of systemd's `EnvironmentFile`. */
function wordsOfVariable(text: string, name: string): string[] {
  const lines = text.split("\n").map((line) => line.trim());
  const value = lines.findLast((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);
  return (value ?? "").replace(/["']/g, "").split(/\s+/).filter(Boolean);
}

/** @param extraArgs the content of the node's /etc/default/kubelet */
export const flagsInFiles = (rootDir: string, extraArgs = ""): string[] =>
  parseCommandLine([
    ...wordsOfVariable(readText(join(rootDir, FLAGS_FILE)) ?? "", "KUBELET_KUBEADM_ARGS"),
    ...wordsOfVariable(extraArgs, "KUBELET_EXTRA_ARGS"),
  ]);

/** The flags whose values are the node's. */
const FIXED_FLAGS = [
  "hostname-override",
  "node-ip",
  "container-runtime-endpoint",
  "cgroup-driver",
  "cgroup-root",
  "rotate-certificates",
] as const;

export type FixedFlag = (typeof FIXED_FLAGS)[number];

/** Those of `takeNodeFlags`. */
const NODE_FLAGS = [
  ...FIXED_FLAGS,
  "v",
  "address",
  "client-ca-file",
  "healthz-bind-address",
  "healthz-port",
  "read-only-port",
  "cluster-domain",
];

/** Replaces `config` among the flags by the fields of its file. */
export const expandFlags = async (flags: readonly string[], warn: Warn): Promise<Arguments> =>
  new Arguments(
    await expandConfig(kubeletFlags, flags, undefined, warn, { takenFlags: NODE_FLAGS }),
  );

/** Takes the flags that the node applies itself, and leaves those of the kubelet's options. */
export const takeNodeFlags = (args: Arguments) => ({
  fixed: new Map(FIXED_FLAGS.map((flag) => [flag, args.take(flag)])),
  verbosity: args.takeInteger("v"),
  address: args.take("address") ?? "0.0.0.0",
  caFile: args.take("client-ca-file"),
  healthAddress: {
    host: args.take("healthz-bind-address") ?? "127.0.0.1",
    port: args.takeInteger("healthz-port") ?? 10248,
  },
  readOnlyPort: args.takeInteger("read-only-port"),
  clusterDomain: args.take("cluster-domain"),
});

/** @param shownDir the path of `rootDir` for the user */
export function describeFileError(error: Error, rootDir: string, shownDir: string): string {
  const file = join(rootDir, CONFIG_FILE);
  // The file's fields are checked as flags, but the user searches for the field.
  const problem = withoutFieldInErrors(error).replace(/flag --([\w-]+)/, (text, flag: string) => {
    const field = new RegExp(`^${flag.replaceAll("-", "")}(?=:)`, "im").exec(readText(file) ?? "");
    return field ? `${text} (${field[0]})` : text;
  });
  const files = `${file}, ${FLAGS_FILE} beside it or ${EXTRA_ARGS_FILE}`;
  return `the kubelet's settings in ${files} are invalid: ${problem}`.replaceAll(rootDir, shownDir);
}
