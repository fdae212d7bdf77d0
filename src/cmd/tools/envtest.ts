// `kubun envtest`: a directory for KUBEBUILDER_ASSETS.

import { createHash } from "node:crypto";
import { join, resolve } from "node:path";
import { kubernetesVersion } from "../../api/features/option.ts";
import { releaseOf } from "../../api/version.ts";
import { environmentVersion } from "../../cluster/model/default-version.ts";
import {
  chownInUsersDirectory,
  invokingHome,
  makeDirectories,
  sudoUser,
} from "../../cluster/model/owner.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { launcherCommand } from "../../platform/program.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import apiServer from "../components/apiserver.ts";
import { envtestMode } from "../components/envtest/mode.ts";
import etcd from "../components/store.ts";
import { withConfigFlag } from "../model/flag-file.ts";
import { type AnyCommand, command, optionalText, UsageError } from "../model/flags.ts";
import { helpText } from "../model/help.ts";
import { cacheDir } from "./kubectl/find.ts";

const HEADER = "#!/bin/sh\n# Written by 'kubun envtest'.\n";

/** The line width of help that is not printed to a terminal. */
const HELP_WIDTH = 80;

/**
 * Returns shell code that prints a command's help to a pipe. envtest reads the flags before each
 * start, which would otherwise start kubun twice. In a terminal, kubun prints the help itself, with
 * the command's aliases and subcommands.
 */
const helpShortcut = (server: AnyCommand): string =>
  `if [ "$*" = --help ] && [ ! -t 1 ]; then\n  printf %s ${shellQuote(helpText(withConfigFlag(server), HELP_WIDTH))}\n  exit\nfi\n`;

/**
 * Returns the executables for KUBEBUILDER_ASSETS. They are wrapper scripts, not symlinks, so that
 * they can set the version and mode.
 */
function scriptsOf(version: string, mode: string): Record<string, string> {
  const exec = (...args: string[]) =>
    `exec ${[...launcherCommand(), ...args].map(shellQuote).join(" ")} "$@"\n`;
  const serverHeader = `${HEADER}export KUBUN_ENVTEST="\${KUBUN_ENVTEST:-${mode}}"\n`;
  return {
    "kube-apiserver":
      serverHeader +
      helpShortcut(apiServer) +
      exec("kube-apiserver", `--kubernetes-version=${version}`),
    etcd: serverHeader + helpShortcut(etcd) + exec("etcd"),
    kubectl: HEADER + exec("kubectl"),
  };
}

function writeScripts(dir: string, scripts: readonly [name: string, text: string][]): void {
  const foreign = scripts.find(([name]) => readText(join(dir, name))?.startsWith(HEADER) === false);
  if (foreign)
    throw new UsageError(
      `${join(dir, foreign[0])} exists and was not written by kubun: choose another --dir`,
    );
  makeDirectories(dir, sudoUser());
  for (const [name, text] of scripts)
    if (readText(join(dir, name)) !== text)
      writeAtomic(join(dir, name), text, 0o755, chownInUsersDirectory(dir));
}

export default command({
  name: "envtest",
  summary: "Prints a directory for KUBEBUILDER_ASSETS, in which kubun is kube-apiserver and etcd",
  description: "KUBUN_KUBERNETES_VERSION chooses the version, unless the flag does.",
  examples: [
    ["export KUBEBUILDER_ASSETS=$(kubun envtest)", "Run envtest suites on kubun"],
    [
      "export KUBEBUILDER_ASSETS=$(kubun envtest --mode gc)",
      "Also collect garbage and delete namespaces",
    ],
    [
      "kubun envtest --kubernetes-version 1.36 --dir bin/k8s/kubun",
      "Write the programs for another version into the project",
    ],
  ],
  flags: {
    "kubernetes-version": kubernetesVersion,
    mode: envtestMode,
    dir: optionalText("DIR", "directory to write the programs to (default: one in kubun's cache)"),
  },
  async run({ "kubernetes-version": flag, mode, dir: chosenDir }, _args, given) {
    const version = given.has("kubernetes-version") ? flag : (environmentVersion() ?? flag);
    const scripts = Object.entries(scriptsOf(version, mode));
    // Each copy of kubun has its own directory, so that projects do not affect each other.
    const launcherHash = createHash("sha256")
      .update(launcherCommand().join())
      .digest("hex")
      .slice(0, 8);
    const dir = resolve(
      chosenDir ?? join(cacheDir(invokingHome()), "envtest", `${version}-${mode}-${launcherHash}`),
    );
    try {
      writeScripts(dir, scripts);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (!code) throw error;
      throw new UsageError(`cannot write to ${dir} (${code}): choose another directory with --dir`);
    }
    process.stderr.write(`kubun: these programs run Kubernetes ${releaseOf(version)}\n`);
    process.stdout.write(`${dir}\n`);
  },
});
