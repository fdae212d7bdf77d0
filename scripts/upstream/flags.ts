// The flags of upstream's programs.
import { existsSync } from "node:fs";
import { commands } from "../../src/cmd/table.ts";
import { upstream } from "../../test/differential/setup.ts";

const programs = [
  { command: "apiserver", program: "kube-apiserver" },
  { command: "controller-manager", program: "kube-controller-manager" },
  { command: "scheduler", program: "kube-scheduler" },
  { command: "kubelet", program: "kubelet" },
  { command: "proxy", program: "kube-proxy" },
];

export const installedPrograms = (): typeof programs =>
  programs.filter(({ program }) => existsSync(upstream(program)));

/** The flags that `--help` shows. */
export function flagsOf(program: string): string[] {
  const help = Bun.spawnSync([upstream(program), "--help"]).stdout.toString();
  const names = [...help.matchAll(/^ {2}(?:-\w, | {4})--([\w-]+)/gm)].map(([, name]) => name!);
  return names.filter((name) => name !== "help" && name !== "version").sort();
}

export async function unknownFlags(command: string, names: readonly string[]): Promise<string[]> {
  const { flags } = await commands.find(({ name }) => name === command)!.load();
  return names.filter((name) => !flags[name]);
}
