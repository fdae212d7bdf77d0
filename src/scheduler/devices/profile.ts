// Enables DynamicResources only for pods with claims, so that other pods stay on the fast path.
import { type ExtensionPoint, extensionPoints } from "../config/types.ts";
import type { SchedulerPlugin } from "../framework/plugin.ts";
import type { FrameworkPlugin, Profile } from "../framework/profile.ts";

export const DYNAMIC_RESOURCES_PLUGIN = "DynamicResources";

/**
 * Inserts the plugin before the custom plugins, at each extension point where the profile enables
 * it.
 */
export function withDynamicResources(profile: Profile, plugin: SchedulerPlugin): Profile {
  const { enabledPlugins } = profile;
  const entry: FrameworkPlugin = {
    name: DYNAMIC_RESOURCES_PLUGIN,
    plugin,
    weight: profile.weight(DYNAMIC_RESOURCES_PLUGIN),
  };
  const isEnabledAt = (point: ExtensionPoint): boolean => {
    if (typeof plugin[point] !== "function") return false;
    if (point === "score") return entry.weight > 0;
    return enabledPlugins[point === "preEnqueue" || point === "postFilter" ? point : "filter"].has(
      DYNAMIC_RESOURCES_PLUGIN,
    );
  };
  const plugins = Object.fromEntries(
    extensionPoints.map((p) => [
      p,
      isEnabledAt(p) ? [entry, ...profile.plugins[p]] : profile.plugins[p],
    ]),
  );
  return {
    ...profile,
    plugins: plugins as Profile["plugins"],
    kernelOnly: profile.kernelOnly && !enabledPlugins.filter.has(DYNAMIC_RESOURCES_PLUGIN),
  };
}
