// Holds that an option is declared once: by the system whose setting it is, or by
// the one file of commands that has it. A second default is one that goes stale.
import { dirname, join, relative, resolve } from "node:path";
import type { Option } from "../src/api/options/option.ts";
import type { Options } from "../src/api/options/settings.ts";
import { commands } from "../src/cmd/table.ts";

const root = resolve(import.meta.dirname, "..");

const isOption = (value: unknown): value is Option<unknown> =>
  typeof value === "object" && value !== null && "help" in value && "parse" in value && "fallback" in value;
const isOptions = (value: unknown): value is Options =>
  typeof value === "object" && value !== null && Object.values(value).length > 0 && Object.values(value).every(isOption);

/** What two commands say of a flag in the same words, though each by itself. A command that repeats its system's setting does not load. */
export async function repeated(): Promise<string[]> {
  const found = new Map<string, { command: string; flag: Option<unknown> }[]>();
  const said: string[] = [];
  for (const { name: command, load } of commands) {
    const { flags } = await load();
    for (const [name, flag] of Object.entries(flags)) {
      if (flag.hidden) continue;
      const same = JSON.stringify([name, flag.help, flag.placeholder, flag.fallback]);
      const others = found.get(same) ?? [];
      // A setting of `up` that is made from a system's option is a copy of it with a field.
      const isCopy = (a: Option<unknown>, b: Option<unknown>) => "field" in a && a.parse === b.parse;
      const other = others.find((o) => o.flag !== flag && !isCopy(o.flag, flag));
      if (other) said.push(`--${name} is declared both for 'kubun ${other.command}' and 'kubun ${command}'`);
      found.set(same, [...others, { command, flag }]);
    }
  }
  return said;
}

/** Defaults of settings that stand in the code of their system, beside the table that has them. */
export async function defaultsInCode(): Promise<string[]> {
  const said: string[] = [];
  for await (const table of new Bun.Glob("src/*/**/settings.ts").scan(root)) {
    if (table.startsWith("src/cmd/") || table.startsWith("src/api/")) continue;
    const names = Object.values((await import(join(root, table))) as object)
      .filter(isOptions)
      .flatMap((options) => Object.entries(options).flatMap(([name, { fallback }]) => (fallback === undefined ? [] : [name])));
    if (names.length === 0) continue;
    // "x ?? 5", and "{ x = 5 }" of what is taken apart.
    const some = `(${names.join("|")})`;
    const value = `(?!"")(?=["'\\d[{]|true|false)`;
    const pattern = new RegExp(`\\b${some} \\?\\? ${value}|(?<=[{,] )${some} = ${value}`, "g");
    const [, room] = table.split("/");
    for await (const file of new Bun.Glob(`src/${room}/**/*.ts`).scan(root)) {
      if (file === table || file.endsWith(".test.ts")) continue;
      const source = await Bun.file(join(root, file)).text();
      for (const [, asked, taken] of source.matchAll(pattern))
        said.push(`${file} has a default of ${asked ?? taken}, which ${relative(dirname(file), table)} has already`);
    }
  }
  return said;
}

if (import.meta.main) {
  const found = [...(await repeated()), ...(await defaultsInCode())];
  for (const one of found) console.error(one);
  if (found.length > 0) process.exit(1);
  console.log("each option is declared once");
}
