// Enables DynamicResources only for pods with claims, so that other pods stay on the fast path.
import { type ExtensionPoint, extensionPoints } from "../config/types.ts";
import type { SchedulerPlugin } from "../framework/plugin.ts";
import type { FrameworkPlugin, Profile } from "../framework/profile.ts";

export const NAME = "DynamicResources";

/** Inserts the plugin before the custom plugins, at each extension point where the profile enables it. */
export function withDevices(profile: Profile, plugin: SchedulerPlugin): Profile {
  const { on } = profile;
  const entry: FrameworkPlugin = { name: NAME, plugin, weight: profile.weight(NAME) };
  const isOn = (point: ExtensionPoint): boolean => {
    if (typeof plugin[point] !== "function") return false;
    if (point === "score") return entry.weight > 0;
    return on[point === "preEnqueue" || point === "postFilter" ? point : "filter"].has(NAME);
  };
  const plugins = Object.fromEntries(extensionPoints.map((p) => [p, isOn(p) ? [entry, ...profile.plugins[p]] : profile.plugins[p]]));
  return { ...profile, plugins: plugins as Profile["plugins"], kernelOnly: profile.kernelOnly && !on.filter.has(NAME) };
}
