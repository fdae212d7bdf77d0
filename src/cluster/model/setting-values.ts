// Parsers of the values of cluster settings. Each throws an Error that describes the valid values.

import { type Option, splitPair } from "../../api/options/option.ts";
import { isIP } from "../../platform/ip-version.ts";
import type { Setting } from "./setting.ts";

/** A list whose items `check` validates and normalizes. */
export const checkedList = (
  option: Option<readonly string[]>,
  check: (item: string) => string,
): Option<readonly string[]> => ({
  ...option,
  parse: (text) => option.parse(text).map(check),
});

const DNS_NAME = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$/;

/** An IP address, or a DNS name that may begin with a wildcard. */
export function parseHostName(text: string): string {
  const name = text.toLowerCase();
  if (isIP(name) !== 0 || (name.length <= 253 && DNS_NAME.test(name.replace(/^\*\./, ""))))
    return name;
  throw new Error(
    `${JSON.stringify(text)} must be an IP address or a DNS name, without a scheme or port`,
  );
}

type Row<T> = Option<T> & Partial<Setting<T>>;

const scalar = { type: ["string", "number", "boolean"] };

/**
 * Parses `--apiserver-arg` and similar flags. The component's own tables validate the values, and
 * are loaded only if there are any.
 */
export const componentArgsOption = (
  command: string,
  component: string,
  example: string,
): Row<readonly string[]> => ({
  flag: `${command}-arg`,
  placeholder: "FLAG=VALUE",
  help: `flag of ${component}, such as ${example}; may be repeated ('kubun ${command} --help' lists them)`,
  fallback: [],
  show: () => "",
  parse: (text) =>
    text === ""
      ? []
      : [text.replace(/^--?/, "").replace(/^[^=]+/, (name) => name.replaceAll("_", "-"))],
  merge: (before, next) => [...before, ...next],
  schema: {
    anyOf: [
      {
        type: "object",
        additionalProperties: {
          anyOf: [scalar, { type: "array", items: scalar }, { type: "object" }],
        },
      },
      { type: "array", items: { type: "string" } },
    ],
  },
  write(args) {
    const pairs = args.map(splitPair);
    const isMap =
      new Set(pairs.map(([name]) => name)).size === args.length &&
      pairs.every(([, value]) => value !== undefined);
    return isMap ? Object.fromEntries(pairs) : args;
  },
});

/**
 * A component's configuration file as part of a ClusterSpec. On the command line, `config=FILE`
 * among its arguments does the same.
 */
export const componentConfigOption = (kind: string): Row<object | undefined> => ({
  placeholder: "JSON",
  help: `the fields of a ${kind}`,
  hidden: true,
  fallback: undefined,
  schema: { type: "object" },
  parse(text) {
    const {
      apiVersion: _,
      kind: given = kind,
      ...fields
    } = JSON.parse(text) as Record<string, unknown>;
    if (given !== kind || !text.trimStart().startsWith("{"))
      throw new Error(`must be the fields of a ${kind}`);
    return fields;
  },
});

export function parseNodeOrIp(text: string): string {
  if (text === "node" || text === "" || isIP(text) !== 0) return text;
  throw new Error('must be "node" or an IP address of this machine');
}
