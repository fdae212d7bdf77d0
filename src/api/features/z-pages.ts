// /statusz and /flagz, which every Kubernetes component serves (KEP-4827, KEP-4828).

import { uptimeSeconds } from "../../platform/process-info.ts";
import { mediaTypes, parseAccept } from "../codec/media.ts";
import { serializerOf } from "../codec/serializers.ts";
import { type FlagValues, flagValues, type Options } from "../options/settings.ts";
import { timestamp } from "../rules/time.ts";
import { notAcceptable } from "../status.ts";
import { releaseOf } from "../version.ts";
import { type FeatureGates, type Features, gatesOf } from "./gates.ts";

/** The information about a component that /statusz and /flagz show. */
export interface ComponentInfo {
  readonly name: string;
  readonly gates: FeatureGates;
  /** The component's other debugging endpoints. */
  readonly paths: readonly string[];
  flags(): FlagValues;
}

/**
 * @param settings /flagz shows `settings.flags`, the command-line flags. If absent, flag values are
 *   derived from the settings.
 */
export const componentInfo = (
  name: string,
  table: Options,
  settings: Features & { flags?: FlagValues },
  paths: readonly string[],
): ComponentInfo => ({
  name,
  gates: gatesOf(settings),
  paths,
  flags: () => settings.flags ?? flagValues(table, settings),
});

/** A body and the ResponseInit that goes with it. */
export interface Page {
  readonly status: number;
  readonly headers: Record<string, string>;
  readonly body: string | Uint8Array;
}

const GROUP = "config.k8s.io";
const TEXT = "text/plain";
const formats = ["json", "yaml", "cbor"] as const;
const WARNING =
  "Warning: This endpoint is not meant to be machine parseable, has no formatting compatibility guarantees and is for debugging purposes only.";

/** The pages whose gates are on. */
export const enabledZPagePaths = (gates: FeatureGates): string[] => [
  ...(gates.enabled("ComponentFlagz") ? ["/flagz"] : []),
  ...(gates.enabled("ComponentStatusz") ? ["/statusz"] : []),
];

interface Content {
  readonly kind: string;
  readonly fields: object;
  readonly lines: readonly string[];
}

function statusz({ gates, paths: others }: ComponentInfo): Content {
  const seconds = Math.floor(uptimeSeconds());
  const startTime = timestamp(performance.timeOrigin);
  const paths = [...others, ...enabledZPagePaths(gates)].sort();
  const binaryVersion = releaseOf(gates.version).slice(1);
  const twoDigits = (n: number) => String(Math.floor(n) % 60).padStart(2, "0");
  return {
    kind: "Statusz",
    fields: {
      startTime,
      uptimeSeconds: seconds,
      goVersion: "",
      binaryVersion,
      emulationVersion: gates.version,
      paths,
    },
    lines: [
      "",
      `Started: ${startTime}`,
      `Up: ${Math.floor(seconds / 3600)} hr ${twoDigits(seconds / 60)} min ${twoDigits(seconds)} sec`,
      `Binary version: ${binaryVersion}`,
      `Emulation version: ${gates.version}`,
      `Paths: ${paths.join(" ")}`,
    ],
  };
}

function flagz(component: ComponentInfo): Content {
  const flags = Object.entries(component.flags()).sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    kind: "Flagz",
    fields: { flags: Object.fromEntries(flags) },
    lines: flags.map(([name, value]) => `${name}=${value}`),
  };
}

/**
 * Renders /statusz or /flagz, as plain text by default. For other formats, the Accept header must
 * give the version, group and kind: `application/json;v=v1beta1;g=config.k8s.io;as=Statusz`.
 * @param path one of {@link enabledZPagePaths}
 */
export async function renderZPage(
  component: ComponentInfo,
  path: string,
  accept: string | null | undefined,
): Promise<Page> {
  const { kind, fields, lines } = path === "/flagz" ? flagz(component) : statusz(component);
  const hasBeta = component.gates.has("ZPagesV1beta1");
  for (const { type, parameters } of parseAccept(accept?.trim() || TEXT)) {
    const { as, g, v } = parameters;
    if ([TEXT, "text/*", "*/*"].includes(type) && !as && !g && !v) {
      const body = ["", `${component.name} ${path.slice(1)}`, WARNING, ...lines, ""].join("\n");
      return { status: 200, headers: { "content-type": `${TEXT}; charset=utf-8` }, body };
    }
    if (as !== kind || g !== GROUP || !(v === "v1alpha1" || (hasBeta && v === "v1beta1"))) continue;
    const format = formats.find((name) => mediaTypes[name] === type);
    if (!format) continue;
    const object = {
      kind,
      apiVersion: `${GROUP}/${v}`,
      metadata: { name: component.name },
      ...fields,
    };
    const body = (await serializerOf(format)).encodeObject(object);
    const warning = `299 - "This version of the ${path.slice(1)} endpoint is deprecated. Please use a newer version."`;
    return {
      status: 200,
      headers: { "content-type": type, ...(hasBeta && v === "v1alpha1" && { warning }) },
      body,
    };
  }
  const { status } = notAcceptable([mediaTypes.json, mediaTypes.yaml, TEXT]);
  return {
    status: 406,
    headers: { "content-type": mediaTypes.json },
    body: JSON.stringify(status),
  };
}

/** {@link renderZPage} for servers that answer with a Response. */
export async function zPageResponse(
  component: ComponentInfo,
  path: string,
  accept: string | null | undefined,
): Promise<Response> {
  const page = await renderZPage(component, path, accept);
  return new Response(page.body as BodyInit, page);
}
