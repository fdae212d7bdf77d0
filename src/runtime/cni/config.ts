// Network configuration lists (containernetworking/cni SPEC, "Configuration format").
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { CniConfig, CniPlugin } from "../../network/cni.ts";
import { readTextFile } from "../../platform/text-file.ts";

export type { CniConfig, CniPlugin };

/** The supported CNI versions, newest first. */
const supportedVersions: readonly string[] = [
  "1.1.0",
  "1.0.0",
  "0.4.0",
  "0.3.1",
  "0.3.0",
  "0.2.0",
  "0.1.0",
];

export const isVersionAtLeast = ({ cniVersion }: CniConfig, version: string): boolean =>
  supportedVersions.indexOf(cniVersion) <= supportedVersions.indexOf(version);

const filesIn = (dir: string, pattern: RegExp): string[] =>
  existsSync(dir)
    ? readdirSync(dir)
        .filter((name) => pattern.test(name))
        .sort()
    : [];

const pluginsIn = (dir: string): CniPlugin[] =>
  filesIn(dir, /\.conf$/).map((name) => JSON.parse(readTextFile(join(dir, name))) as CniPlugin);

/**
 * Loads a directory's first valid configuration, in the order of file names. @throws Error if there
 * is none.
 */
export function loadConfig(dir: string): CniConfig {
  const names = filesIn(dir, /\.(conflist|conf|json)$/);
  if (names.length === 0) throw new Error(`no network config found in ${dir}`);
  const problems: string[] = [];
  for (const name of names) {
    try {
      return parseConfig(readTextFile(join(dir, name)), (network) => pluginsIn(join(dir, network)));
    } catch (error) {
      problems.push(`${name}: ${(error as Error).message}`);
    }
  }
  throw new Error(`no valid networks found in ${dir}: ${problems.join("; ")}`);
}

/**
 * Parses a list, or a single plugin's configuration as a list of one.
 * @param pluginsOf loads the plugins in the subdirectory named after the network, which run after
 *   the inlined plugins
 */
export function parseConfig(
  text: string,
  pluginsOf: (network: string) => CniPlugin[] = () => [],
): CniConfig {
  const value = JSON.parse(text) as Partial<CniConfig> & Partial<CniPlugin>;
  if (typeof value.name !== "string" || value.name === "") throw new Error("no name");
  if (!/^[a-zA-Z0-9][\w.-]*$/.test(value.name))
    throw new Error(`invalid network name ${JSON.stringify(value.name)}`);
  const offered = [value.cniVersion || [], value.cniVersions ?? []].flat();
  const versions =
    offered.length === 0
      ? ["0.2.0"]
      : supportedVersions.filter((version) => offered.includes(version));
  const [cniVersion] = versions;
  if (!cniVersion)
    throw new Error(
      `CNI version ${offered.join(", ")} is not supported: use one of ${supportedVersions.join(", ")}`,
    );
  const isOn = (flag: unknown): boolean => String(flag).toLowerCase() === "true";
  const inlined = Array.isArray(value.plugins) ? value.plugins : [];
  const plugins =
    inlined.length === 0 && typeof value.type === "string"
      ? [value as CniPlugin]
      : [...inlined, ...(isOn(value.loadOnlyInlinedPlugins) ? [] : pluginsOf(value.name))];
  if (plugins.length === 0) throw new Error("no plugins");
  if (!plugins.every((p) => typeof p.type === "string" && p.type !== "" && !p.type.includes("/")))
    throw new Error("a plugin without a valid type");
  return {
    cniVersion,
    cniVersions: versions.length > 1 ? versions : undefined,
    disableGC: isOn(value.disableGC) || undefined,
    name: value.name,
    plugins,
  };
}
