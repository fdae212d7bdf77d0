// Checks the text fields that the CRDs leave open, and that BGP and IPAM would fail to parse.
import { parseDuration } from "../../../api/codec/time.ts";
import { parseSelector } from "../../../api/rules/calico-selector-text.ts";
import { network } from "../../../api/rules/calico-values.ts";
import { parseCommunity } from "../../bgp/config/filters.ts";
import { parseEndpoint } from "../../bgp/config/peers.ts";

/** By the end of a field's path. */
const parsers: readonly [path: RegExp, parse: (text: string) => unknown][] = [
  [/\.(node|peer|namespace)Selector$/, parseSelector],
  [/\.peerIP$/, parseEndpoint],
  [/\]\.cidr$/, network],
  [/\.(keepalive|maxRestart|nodeMeshMaxRestart)Time$/, parseDuration],
  [/\.(communities(\[\d+\]\.value|\.values\[\d+\])|addCommunity\.value)$/, parseCommunity],
];

function visit(value: unknown, path: string): void {
  if (typeof value === "object" && value !== null)
    for (const [key, inner] of Object.entries(value))
      visit(inner, Array.isArray(value) ? `${path}[${key}]` : `${path}.${key}`);
  if (typeof value !== "string" || value === "") return;
  try {
    parsers.find(([pattern]) => pattern.test(path))?.[1](value);
  } catch (error) {
    throw new RangeError(`invalid ${path} ${JSON.stringify(value)}: ${(error as Error).message}`);
  }
}

/** Throws a RangeError that names the field. */
export function checkSyntax(kind: string, objectOrPatch: unknown): void {
  if (/^(BGP|BFD|IPPool|KubeControllers)/.test(kind))
    visit((objectOrPatch as { spec?: unknown } | null)?.spec, "spec");
}
