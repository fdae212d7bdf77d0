import type { ComponentFlags } from "../../components/model/arguments.ts";
import { mapPaths, type PathUse } from "../../components/model/paths.ts";
import { type SettingKey, type SpecSettings, specSettings } from "../model/spec.ts";

const components: Readonly<Record<string, () => Promise<ComponentFlags>>> = {
  apiServerArgs: async () => (await import("../../components/apiserver/flags.ts")).apiServerFlags,
  controllerManagerArgs: async () =>
    (await import("../../components/controller-manager/flags.ts")).controllerManagerFlags,
  schedulerArgs: async () => (await import("../../components/scheduler/flags.ts")).schedulerFlags,
  kubeletArgs: async () => (await import("../../components/kubelet/flags.ts")).kubeletFlags,
  proxyArgs: async () => (await import("../../components/proxy/flags.ts")).proxyFlags,
};

/**
 * Applies `replace` to every path in the spec. A setting marked `isPath` is treated as an "output",
 * so its files are not copied.
 */
export async function mapSpecPaths<S extends SpecSettings>(
  spec: S,
  replace: (path: string, use: PathUse) => string,
): Promise<S> {
  const entries = Object.entries(spec).map(async ([key, value]: [string, unknown]) => {
    if (specSettings[key as SettingKey]?.isPath && value)
      return [key, replace(value as string, "output")];
    if (key === "nodeMounts")
      return [
        key,
        spec.nodeMounts?.map((mount) => ({ ...mount, hostPath: replace(mount.hostPath, "node") })),
      ];
    const load = components[key];
    return [
      key,
      load && Array.isArray(value) && value.length > 0
        ? mapPaths(await load(), value, replace)
        : value,
    ];
  });
  return Object.fromEntries(await Promise.all(entries)) as S;
}

/** The spec's paths that have one of these uses. */
export async function pathsOf(spec: SpecSettings, ...uses: PathUse[]): Promise<string[]> {
  const paths: string[] = [];
  await mapSpecPaths(spec, (path, use) => {
    if (uses.includes(use)) paths.push(path);
    return path;
  });
  return paths;
}
