import { describe, expect, test } from "bun:test";
import { homedir } from "node:os";
import { join } from "node:path";
import {
  bool,
  choice,
  command,
  duration,
  type FlagTable,
  integer,
  list,
  parseFlags,
  text,
  UsageError,
  verbosity,
} from "./flags.ts";
import { helpText } from "./help.ts";

const c = {
  name: "demo",
  flags: {
    port: integer("N", 1, "", [0, 65535]),
    on: bool(false, ""),
    name: text("NAME", "x", ""),
    mode: choice(["a", "b"], "a", ""),
    every: duration(0, ""),
    hosts: list("HOST,…", ["none"], ""),
    v: verbosity,
  },
  maxArguments: 1,
  suggestions: { "--listen": "--port" },
};

describe("parseFlags", () => {
  const rows: [args: string[], expected: Record<string, unknown>][] = [
    [[], { port: 1, on: false, name: "x", mode: "a", hosts: ["none"], v: 0 }],
    [["--port", "8", "--on"], { port: 8, on: true }],
    [["--port=8", "--on=false", "--name="], { port: 8, on: false, name: "" }],
    [["-v", "3"], { v: 3 }],
    [["-v=3"], { v: 3 }],
    [["--v=4"], { v: 4 }],
    [["-v", "--on"], { v: 1, on: true }],
    [["-v"], { v: 1 }],
    [["-v3"], { v: 3 }],
    [["--every=1m30s"], { every: 90_000 }],
    [["--hosts=a,b", "--hosts", "c"], { hosts: ["a", "b", "c"] }],
  ];
  for (const [args, expected] of rows) {
    test(`takes ${args.join(" ") || "nothing"}`, () => {
      expect(parseFlags(c, args).values).toMatchObject(expected);
    });
  }

  const bad: [args: string[], says: string][] = [
    [["--nope"], "unknown flag: --nope (see 'kubun demo --help')"],
    [["--hots=a"], "unknown flag: --hots (did you mean --hosts?)"],
    [["--listen=8"], "unknown flag: --listen (did you mean --port?)"],
    [["-p", "8"], "unknown shorthand flag: -p (did you mean --port?)"],
    [["-x"], "unknown shorthand flag: -x"],
    [["--port"], "flag needs an argument: --port"],
    [["--port=abc"], 'invalid value "abc" for flag --port: must be a whole number from 0 to 65535'],
    [["--on=maybe"], 'invalid value "maybe" for flag --on: must be true or false'],
    [["--mode=c"], 'invalid value "c" for flag --mode: must be one of a, b'],
    [["--every=5"], "must be a duration such as"],
    [["one", "two"], 'unexpected argument "two"'],
  ];
  for (const [args, says] of bad) {
    test(`refuses ${args.join(" ")}`, () => {
      expect(() => parseFlags(c, args)).toThrow(UsageError);
      expect(() => parseFlags(c, args)).toThrow(says);
    });
  }

  test("keeps everything after -- as arguments", () => {
    expect(parseFlags(c, ["--on", "--", "--port"]).args).toEqual(["--port"]);
  });

  test("expands the home directory in --file=~/x, which shells leave unexpanded", () => {
    const files = {
      name: "demo",
      flags: { file: text("FILE", "", ""), name: text("NAME", "", "") },
    };
    expect(parseFlags(files, ["--file=~/x", "--name=~/x"]).values).toEqual({
      file: join(homedir(), "x"),
      name: "~/x",
    });
  });

  test("accepts underscores in place of dashes, as Kubernetes' components do", () => {
    const dashed = { name: "demo", flags: { "bind-address": text("IP", "", "") } };
    expect(parseFlags(dashed, ["--bind_address=::"]).values).toEqual({ "bind-address": "::" });
  });
});

test("help shows defaults as upstream does, and omits zero values", () => {
  const flags = {
    "resync-period": duration(43_200_000, "resync"),
    timeout: duration(300_000, "timeout"),
    interval: duration(100, "interval"),
    delay: duration(0, "delay"),
    retry: duration(1500, "retry"),
    prefix: text("PREFIX", "/registry", "prefix"),
    address: text("IP", "0.0.0.0", "address"),
    modes: list("MODES", ["Node", "RBAC"], "modes"),
    names: list("NAMES", [], "names"),
    on: bool(true, "on"),
    off: bool(false, "off"),
    port: integer("N", 6443, "port"),
    none: integer("N", 0, "none"),
  };
  const help = helpText(command({ name: "demo", summary: "", flags, run: async () => {} }), 80);
  const defaults = Object.keys(flags).map((name) =>
    / {2}(\S.*)$/
      .exec(
        help
          .split("\n")
          .find((l) => l.includes(`--${name}`))!
          .trim(),
      )![1]!
      .trim(),
  );
  expect(defaults).toEqual([
    "resync (default 12h0m0s)",
    "timeout (default 5m0s)",
    "interval (default 100ms)",
    "delay",
    "retry (default 1.5s)",
    'prefix (default "/registry")',
    "address (default 0.0.0.0)",
    "modes (default [Node,RBAC])",
    "names",
    "on (default true)",
    "off",
    "port (default 6443)",
    "none",
  ]);
});

test("a component's settings are flags of its command, which cannot redeclare them", () => {
  const settings = { maxPods: integer("N", 110, "pods") };
  const make = (flags: FlagTable) =>
    command({ name: "demo", summary: "", flags, settings, run: async () => {} });
  expect(parseFlags(make({}), ["--max-pods=5"]).values).toEqual({ "max-pods": 5 });
  expect(() => make({ "max-pods": integer("N", 100, "pods") })).toThrow(
    "declares --max-pods, which its system declares already",
  );
});
