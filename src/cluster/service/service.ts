// What `kubun install` makes of a command, and where. Paths are the machine's;
// below another root they are looked for with `at`.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SYSTEM_STATE_DIR } from "../model/state-dir.ts";

/** A command that can run as a service. */
export interface Service {
  readonly name: string;
  /** The description of its unit. */
  readonly service: string;
}

/** Begins every file that `install` makes for an init system: all others are the user's. */
export const MARK = "# Made by 'kubun install', which writes it anew; 'kubun uninstall' removes it."; // wording-ignore: installed files have it

export const PROGRAM = "/usr/local/lib/kubun/kubun";
/** The program on PATH, unless something else has the name there. */
export const LINK = "/usr/local/bin/kubun";
export const SETTINGS = "/etc/kubun";

/** Containers and hosts live on while these are away, and the next start takes them over. */
export const leavesPrograms = (command: string): boolean => ["up", "join", "kubelet", "cri"].includes(command);

/** Commands that run a cluster, or a node of one, from a data directory. */
export const hasDataDir: readonly string[] = ["up", "join"];

const dashed = (command: string): string => command.replaceAll(" ", "-");

export const unitOf = (command: string): string => (command === "up" ? "kubun" : `kubun-${dashed(command)}`);
export const settingsOf = (command: string): string => `${SETTINGS}/${dashed(command)}.yaml`;
/** Where the command runs, so that relative paths of its defaults lie there. */
export const folderOf = (command: string): string => `${SYSTEM_STATE_DIR}/${command === "up" ? "cluster" : dashed(command)}`;

export const at = (root: string, path: string): string => (root === "" ? path : join(root, path));

/** Commands that are installed as services of an init system, by the files in its folder. */
export const installed = <S extends Pick<Service, "name">>(services: readonly S[], root: string, file: (unit: string) => string): S[] =>
  services.filter(({ name }) => {
    const path = at(root, file(unitOf(name)));
    return existsSync(path) && readFileSync(path, "utf8").includes(MARK);
  });
