// Finds the values that a chart's templates read, and the conditions around each read. The result
// only proposes cases: Helm renders them.
import { type Landing, Outline, type Position, type Slot } from "./outline.ts";
import {
  allOf,
  fieldOf,
  not,
  type Path,
  parsePipeline,
  partsOf,
  pathsIn,
  type Term,
  textOf,
  tokensOf,
  unknownTerm,
} from "./terms.ts";

/** The text of each file, by its path in the chart. */
export type Templates = ReadonlyMap<string, string>;

export interface Branch {
  /** The template that is being rendered. */
  readonly file: string;
  /** The file that has the text, which may be that of a helper. */
  readonly source: string;
  /** The conditions that enclose it, from the outside in. */
  readonly guards: readonly Term[];
}

export interface Read extends Branch {
  readonly path: Path;
  /** With "pass", the value goes where the scan does not follow it. */
  readonly use: "test" | "print" | "range" | "pass";
  /** The functions that it goes through. */
  readonly via: readonly string[];
  /** The YAML key of which it is the value. */
  readonly field: string | undefined;
  /** The field that gets it unchanged, if that is known. */
  readonly landing: Landing | undefined;
  /** The key or item that the template's text has reached. */
  readonly position: Slot;
}

type Target = Partial<Pick<Read, "field" | "landing">>;

export interface Scan {
  readonly reads: Read[];
  readonly branches: Branch[];
  /** The conditions under which the chart calls `fail`, or lacks a `required` value. */
  readonly refusals: Term[];
}

interface Action {
  readonly tokens: readonly string[];
  /** The text since the previous action. */
  readonly before: string;
}

interface Body {
  readonly name: string;
  readonly source: string;
  readonly actions: Action[];
  /** The text after a file's last action. */
  tail: string;
}

interface Frame extends Branch {
  readonly scope: Map<string, Term>;
  /** The guards of this block's `else`. */
  readonly otherwise: readonly Term[];
  /** Where the text was at the start of this block, and so is at the start of its `else`. */
  readonly start: Position;
}

const ACTION = /\{\{-?\s*(?:\/\*.*?\*\/|((?:"(?:\\.|[^"\\])*"|`[^`]*`|[^"`])*?))\s*-?\}\}/gs;
const OPENS_BLOCK = /^(if|with|range|define|block)$/;
const ONLY_TESTS = /^(not|empty|eq|ne|gt|ge|lt|le|len|hasKey|kindIs|typeIs|typeOf|kindOf)$/;
/** The functions after which a value still means the same. */
export const KEEPS_VALUE =
  /^(s?quote|n?indent|to(Yaml|Json|String)|tpl|trim(Suffix)?|trunc|default|coalesce|ternary|required|int(64)?|b64enc)$/;
/** Helpers include each other, so following every call could take exponential time. */
const MAX_VISITS = 3;
const MAX_DEPTH = 8;
const MAX_ACTIONS = 200_000;
const MAX_TERM_PARTS = 100;

const root: Term = { path: [] };
const allValues: Term = { path: ["Values"] };

/** A file's own actions, and then those of each template that it defines. */
export function bodiesOf(source: string, text: string): Body[] {
  const bodies: Body[] = [{ name: source, source, actions: [], tail: "" }];
  let current = bodies[0]!;
  let depth = 0;
  let end = 0;
  for (const match of text.matchAll(ACTION)) {
    const tokens = tokensOf(match[1] ?? "");
    const [keyword = "", name = ""] = tokens;
    if (keyword === "define") {
      current = { name: name.slice(1, -1), source, actions: [], tail: "" };
      bodies.push(current);
    } else current.actions.push({ tokens, before: text.slice(end, match.index) });
    end = match.index + match[0].length;
    if (OPENS_BLOCK.test(keyword)) depth++;
    if (keyword === "end" && --depth === 0) current = bodies[0]!;
  }
  bodies[0]!.tail = text.slice(end);
  return bodies;
}

/** Each takes the same arguments. Nothing in a check uses the key or verifies the hash. */
const fastFunctions = new Map([
  ["genCA", 'genPrivateKey "ecdsa" | genCAWithKey'],
  ["genSignedCert", 'genPrivateKey "ecdsa" | genSignedCertWithKey'],
  ["genSelfSignedCert", 'genPrivateKey "ecdsa" | genSelfSignedCertWithKey'],
  ["htpasswd", "trimPrefix"],
]);

/** A quoted text, or the function with which a pipeline starts. */
const FIRST_CALL = /"(?:\\.|[^"\\])*"|`[^`]*`|((?:^\{\{-?|[=(])\s*)(\w+)/g;

/** One RSA key or bcrypt hash takes Helm longer than all the rest of a chart. */
export const withFastKeys = (text: string): string =>
  text.replace(ACTION, (action) =>
    action.replace(FIRST_CALL, (whole, start: string, call: string) =>
      fastFunctions.has(call) ? `${start}${fastFunctions.get(call)}` : whole,
    ),
  );

export const isPartial = (file: string): boolean => /(^|\/)_[^/]*$/.test(file);

/** The argument of the last `indent` or `nindent`. */
function indentOf(tokens: readonly string[]): number | undefined {
  const index = tokens.findLastIndex((token) => /^n?indent$/.test(token));
  return index < 0 ? undefined : Number(tokens[index + 1]);
}

/** Whether an action's output is the last on its line, given the action after it. */
function endsLine({ before, tokens }: Action): boolean {
  if (!/^["']?[ \t]*(#.*)?(\r?\n|$)/.test(before)) return false;
  return before.includes("\n") || /^(end|else)$/.test(tokens[0] ?? "");
}

class Scanner {
  readonly scan: Scan = { reads: [], branches: [], refusals: [] };
  readonly #helpers: ReadonlyMap<string, Body>;
  readonly #visits = new Map<string, number>();
  #outline = new Outline();
  #depth = 0;
  #actions = 0;

  constructor(helpers: readonly Body[]) {
    this.#helpers = new Map(helpers.map((body) => [body.name, body]));
  }

  walk(body: Body, dot: Term, file: string, guards: readonly Term[], caller?: Landing): void {
    const { source, actions, tail } = body;
    const scope = new Map<string, Term>().set("", dot).set("$", dot);
    const outline = new Outline(caller);
    const frames: Frame[] = [
      { file, source, guards, scope, otherwise: guards, start: outline.position },
    ];
    this.#actions += actions.length;
    for (const [index, { tokens, before }] of actions.entries()) {
      const [keyword = ""] = tokens;
      const frame = frames.at(-1)!;
      this.#outline = outline;
      outline.addText(before);
      if (keyword === "end" || keyword === "else") {
        if (frames.length > 1) frames.pop();
        if (keyword === "end") continue;
        const { otherwise, start } = frame;
        outline.position = start;
        frames.push(this.#open(tokens.slice(1), { ...frames.at(-1)!, guards: otherwise, start }));
      } else if (OPENS_BLOCK.test(keyword))
        frames.push(this.#open(tokens, { ...frame, start: outline.position }));
      else if (tokens[1] === ":=" || tokens[1] === "=") this.#assign(tokens, frames);
      else if (tokens.length > 0) {
        const next = actions[index + 1] ?? { before: tail, tokens: ["end"] };
        this.#use(parsePipeline([...tokens], frame.scope), frame, "print", {
          field: /(\w+):\s*["']?$/.exec(before.slice(-100))?.[1],
          landing: outline.addOutput(endsLine(next), indentOf(tokens)),
        });
      }
    }
    outline.addText(`${tail}\n`);
  }

  /** @param tokens none for a plain `else` */
  #open([keyword, ...tokens]: readonly string[], outer: Frame): Frame {
    const scope = new Map(outer.scope);
    const variables = tokens.splice(0, tokens.indexOf(":=") + 1).filter((each) => each[0] === "$");
    const term = keyword ? parsePipeline(tokens, scope) : { literal: true };
    const isOpaque = "call" in term && (keyword === "with" || variables.length > 0);
    if (keyword === "range") this.#use(term, outer, "range");
    else this.#use(term, outer, isOpaque ? "pass" : "test");
    const value = keyword === "range" ? fieldOf(term, ["*"]) : term;
    if (keyword === "range" || keyword === "with") scope.set("", value);
    for (const name of variables) scope.set(name, name === variables.at(-1) ? value : unknownTerm);
    const branch = { file: outer.file, source: outer.source, guards: [...outer.guards, term] };
    this.scan.branches.push(branch);
    return { ...branch, scope, otherwise: [...outer.guards, not(term)], start: outer.start };
  }

  #assign([name = "", operator, ...tokens]: readonly string[], frames: readonly Frame[]): void {
    const frame = frames.at(-1)!;
    const term = parsePipeline(tokens, frame.scope);
    if (operator === ":=") {
      this.#use(term, frame, "path" in term ? "test" : "pass");
      frame.scope.set(name, partsOf(term).length > MAX_TERM_PARTS ? unknownTerm : term);
      return;
    }
    // From here on, the variable may have either value.
    this.#use(term, frame, "pass");
    this.#use(frame.scope.get(name) ?? unknownTerm, frame, "pass");
    for (const { scope } of frames) scope.set(name, unknownTerm);
  }

  #use(term: Term, at: Branch, use: Read["use"], target: Target = {}, via: string[] = []): void {
    const { file, source, guards } = at;
    const { field, landing } = target;
    const position = this.#outline.position.slot;
    if ("path" in term && ["Values", "Capabilities"].includes(term.path[0]!))
      this.scan.reads.push({
        file,
        source,
        guards,
        path: term.path,
        use,
        via,
        field,
        landing,
        position,
      });
    if (!("call" in term)) return;
    const { call, args } = term;
    if (call === "include" || call === "template") {
      this.#include(args, at, landing);
      return;
    }
    if (call === "fail") this.scan.refusals.push(allOf(guards));
    if (call === "required" && args[1]) this.scan.refusals.push(allOf([...guards, not(args[1])]));
    // Such a file may be a template too.
    if (call === "readFile") this.#use(allValues, at, "pass");
    const isIndirect = /^(index|get|dig|pluck|set)$|merge/i.test(call);
    const inner = ONLY_TESTS.test(call) ? "test" : use;
    const kept = KEEPS_VALUE.test(call) ? target : { field };
    for (const arg of args) this.#use(arg, at, isIndirect ? "pass" : inner, kept, [...via, call]);
  }

  #include(
    [name = unknownTerm, dot = unknownTerm]: readonly Term[],
    at: Branch,
    landing: Landing | undefined,
  ): void {
    // A checksum of another file, which is scanned by itself.
    if (pathsIn(name).some((path) => path.includes("BasePath"))) return;
    const body = this.#helpers.get(textOf(name) ?? "");
    const isTooLarge = this.#actions > MAX_ACTIONS || partsOf(dot).length > MAX_TERM_PARTS;
    if (!body || this.#depth >= MAX_DEPTH || isTooLarge) {
      this.#use(dot, at, "pass");
      this.#use(allValues, at, "pass");
      return;
    }
    if ("call" in dot)
      for (const arg of dot.args)
        this.#use(arg, at, dot.call === "dict" && "path" in arg ? "test" : "pass");
    const key = JSON.stringify([at.file, body.name, dot]);
    const visits = this.#visits.get(key) ?? 0;
    if (visits >= MAX_VISITS) return;
    this.#visits.set(key, visits + 1);
    this.#depth++;
    this.walk(body, dot, at.file, at.guards, landing);
    this.#depth--;
  }
}

/** @param valuesText that of values.yaml, whose strings may be templates for `tpl` */
export function scanTemplates(templates: Templates, valuesText: string): Scan {
  const files = [...templates].map(([file, text]) => bodiesOf(file, text));
  const scanner = new Scanner(files.flatMap((bodies) => bodies.slice(1)));
  for (const body of files.map((bodies) => bodies[0]!))
    if (!isPartial(body.source)) scanner.walk(body, root, body.source, []);
  const strings = valuesText.replace(/^[ \t]*#.*/gm, "").replaceAll('\\"', '"');
  scanner.walk(bodiesOf("values.yaml", strings)[0]!, root, "values.yaml", [unknownTerm]);
  return scanner.scan;
}
