// Implements --runtime-config, which selects the built-in API versions and resources that are
// served.
import type { FeatureGates } from "../../api/features/gates.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import type { Option } from "../../api/options/option.ts";
import { parseNamedBool } from "../../api/options/switch.ts";
import { existsIn } from "../../api/version.ts";

/**
 * Enables or disables APIs. Keys are "GROUP/VERSION", "GROUP/VERSION/RESOURCE" or one of `stages`.
 * The core group's name is empty.
 */
export type RuntimeConfig = Readonly<Record<string, boolean>>;

const stages = new Set(["api/all", "api/ga", "api/beta", "api/alpha"]);
/** Upstream serves this group from metrics-server, so the api/* keys do not affect it. */
const METRICS = "metrics.k8s.io";

export const runtimeConfig: Option<RuntimeConfig> = {
  placeholder: "API=BOOL,…",
  fallback: {},
  help: "APIs to enable or disable: GROUP/VERSION, GROUP/VERSION/RESOURCE, v1, api/all, api/ga, api/beta or api/alpha",
  parse: (text) =>
    Object.fromEntries(
      text.split(",").flatMap((pair) => {
        const [name = "", value] = pair.split(/=(.*)/).map((part) => part.trim());
        if (name === "" || name === "api/legacy") return [];
        const key = name.replace(/^(api\/)?v1(?=\/|$)/, "/v1");
        if (!/^[^/]*\/[^/]+(\/[^/A-Z]+)?$/.test(key))
          throw new Error(
            `invalid key ${name}: it is GROUP/VERSION or GROUP/VERSION/RESOURCE, with the plural in lower case`,
          );
        return [[key, !value || parseNamedBool(name, value)]];
      }),
    ),
  merge: (before, next) => ({ ...before, ...next }),
};

/** The keys that apply to a kind, in order of precedence. */
function keysOf({ group, version, plural }: Kind): string[] {
  const own = [`${group}/${version}/${plural}`, `${group}/${version}`];
  return group === METRICS
    ? own
    : [...own, `api/${/alpha|beta/.exec(version)?.[0] ?? "ga"}`, "api/all"];
}

/** Whether the cluster's version has a kind, and its feature gate is on. */
export function isAvailable(kind: Kind, gates: FeatureGates): boolean {
  if (!existsIn(gates.version, { since: kind.since }))
    return kind.earlyGate !== undefined && gates.allEnabled(kind.earlyGate);
  return existsIn(gates.version, kind) && (!kind.gate || gates.allEnabled(kind.gate));
}

/**
 * A beta API is off by default. Unless the kind has `beta`, enabling its feature gate explicitly
 * also enables the API.
 */
export function isServed(kind: Kind, gates: FeatureGates, config: RuntimeConfig): boolean {
  const byDefault =
    !kind.beta &&
    (!kind.gate || !kind.version.includes("beta") || gates.explicitlyEnabled(kind.gate));
  const settings = keysOf(kind).map((key) => config[key]);
  return isAvailable(kind, gates) && (settings.find((isOn) => isOn !== undefined) ?? byDefault);
}

const kindsOfKey = (key: string, kinds: readonly Kind[], gates: FeatureGates): Kind[] =>
  kinds.filter((kind) => existsIn(gates.version, kind) && keysOf(kind).includes(key));

/** The keys that enable a version or resource that this server does not have. */
export const missingApis = (
  config: RuntimeConfig,
  kinds: readonly Kind[],
  gates: FeatureGates,
): string[] =>
  Object.keys(config).filter(
    (key) => config[key] && !stages.has(key) && kindsOfKey(key, kinds, gates).length === 0,
  );

/** Warnings for keys that have no effect. */
export function runtimeConfigWarnings(
  config: RuntimeConfig,
  kinds: readonly Kind[],
  gates: FeatureGates,
): string[] {
  return Object.entries(config).flatMap(([key, isOn]) => {
    if (stages.has(key)) return [];
    const matching = kindsOfKey(key, kinds, gates);
    // Turning off an API of another Kubernetes version is no mistake: it stays off after an
    // upgrade.
    if (!isOn && kinds.some((kind) => keysOf(kind).includes(key))) return [];
    if (matching.length === 0)
      return [
        `--runtime-config ${key}=${isOn} is ignored: this server has no such version or resource`,
      ];
    return isOn && !matching.some((kind) => isAvailable(kind, gates))
      ? [`--runtime-config ${key}=true needs --feature-gates ${matching[0]!.gate}=true`]
      : [];
  });
}
