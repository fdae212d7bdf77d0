// Parses the zones, numbers and durations of a Corefile. Errors name the line.
import { duration } from "../../api/options/option.ts";
import { type Address, addressBits, bytesOf, parseNetwork } from "../../api/rules/ip.ts";
import { ConfigError } from "../model/config.ts";
import type { Directive } from "./parser.ts";

export const directiveError = ({ line, file, name }: Directive, message: string): ConfigError =>
  new ConfigError(line, `${name}: ${message}`, file);

/** A CIDR's reverse zones. There are several if its prefix does not end on a label boundary. */
function reverseZones(text: string): string[] {
  const { family, base, prefix } = parseNetwork(text);
  const bits = family === "IPv4" ? 8 : 4;
  const labelCount = Math.ceil(prefix / bits);
  const step = 1n << BigInt(addressBits(family) - labelCount * bits);
  return Array.from({ length: 2 ** (labelCount * bits - prefix) }, (_, i) => {
    const bytes = [...bytesOf({ family, value: base + BigInt(i) * step } satisfies Address)];
    const labels =
      family === "IPv4"
        ? bytes.map(String)
        : bytes.flatMap((b) => [(b >> 4).toString(16), (b & 15).toString(16)]);
    return [
      ...labels.slice(0, labelCount).reverse(),
      family === "IPv4" ? "in-addr.arpa" : "ip6.arpa",
    ].join(".");
  });
}

function zonesOf(given: string, at: Directive): string[] {
  // A plugin's zone may be written like a server block's.
  const text = given.replace(/^dns:\/\/|:\d+$/g, "");
  if (text.includes("/")) {
    try {
      return reverseZones(text);
    } catch (error) {
      throw directiveError(at, (error as Error).message);
    }
  }
  const name = text.toLowerCase().replace(/\.$/, "");
  if (name !== "" && !name.split(".").every((label) => /^[^\s{}]{1,63}$/.test(label)))
    throw directiveError(at, `${JSON.stringify(text)} is not a domain name`);
  return [name];
}

/** Parses domain names and CIDRs as zones. Throws a ConfigError. */
export const parseZones = (args: readonly string[], at: Directive): string[] =>
  args.flatMap((text) => zonesOf(text, at));

/** Parses `args` as zones, or returns `fallback` if there are none. */
export const parseZonesOrDefault = (
  args: readonly string[],
  fallback: readonly string[],
  at: Directive,
): readonly string[] => (args.length === 0 ? fallback : parseZones(args, at));

export function parseIntegerArg(
  text: string | undefined,
  at: Directive,
  [min, max]: readonly [number, number],
): number {
  const n = Number(text);
  if (text === undefined || !/^\d+$/.test(text) || n < min || n > max)
    throw directiveError(
      at,
      `${text === undefined ? "needs" : `${JSON.stringify(text)} is not`} a number from ${min} to ${max}`,
    );
  return n;
}

/** Parses a Go duration, such as "1h30m", into milliseconds. */
export function parseDurationArg(text: string | undefined, at: Directive): number {
  try {
    return duration(0, "").parse(text ?? "");
  } catch {
    throw directiveError(
      at,
      `${text === undefined ? "needs" : `${JSON.stringify(text)} is not`} a duration such as 30s`,
    );
  }
}

/** Throws a ConfigError unless the directive has between `min` and `max` arguments. */
export function checkArgCount({ args }: Directive, at: Directive, min: number, max = min): void {
  if (args.length >= min && args.length <= max) return;
  const expected =
    min === max
      ? max === 0
        ? "no"
        : String(max)
      : `${min} to ${max === Number.POSITIVE_INFINITY ? "any" : max}`;
  throw directiveError(at, `takes ${expected} argument${max === 1 ? "" : "s"}, not ${args.length}`);
}

/** Calls each option's handler in `table`. Throws a ConfigError on an unknown option. */
export function parseOptions(
  directive: Directive,
  table: Readonly<Record<string, (option: Directive) => void>>,
): void {
  for (const option of directive.options) {
    const read = Object.hasOwn(table, option.name) ? table[option.name] : undefined;
    if (!read)
      throw new ConfigError(
        option.line,
        `${directive.name}: option ${JSON.stringify(option.name)} is not supported; supported options are ${Object.keys(table).join(", ")}`,
        option.file,
      );
    if (option.options.length > 0) throw directiveError(option, "takes no block");
    read(option);
  }
}
