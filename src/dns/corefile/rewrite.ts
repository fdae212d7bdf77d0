// `rewrite` (github.com/coredns/coredns/plugin/rewrite).
import type { RE2JS } from "re2js";
import { compileGoRegex } from "../../platform/go-regex.ts";
import {
  type AnswerRewrite,
  ConfigError,
  type NameMatch,
  type RewriteRule,
} from "../model/config.ts";
import { typeNumber } from "../model/types.ts";
import type { Directive } from "./parser.ts";
import { directiveError } from "./values.ts";

const fqdn = (name: string) => `${name.toLowerCase().replace(/\.$/, "")}.`;
const matchTypes = ["exact", "prefix", "suffix", "substring", "regex"];

function parseRegex(text: string, at: Directive): RE2JS {
  try {
    return compileGoRegex(text);
  } catch (error) {
    throw directiveError(at, (error as Error).message);
  }
}

function checkGroups(pattern: RE2JS, to: string, at: Directive): void {
  const groups = pattern.groupCount();
  for (const [text, n] of to.matchAll(/\{(\d+)\}/g))
    if (Number(n) > groups)
      throw directiveError(
        at,
        `${text} in ${JSON.stringify(to)} refers to a group that ${pattern.pattern()} does not have`,
      );
}

/**
 * Parses "[TYPE] PATTERN", which at least `trailing` further arguments must follow. The default
 * type is exact.
 */
function parseNameMatch(
  args: readonly string[],
  at: Directive,
  trailing: number,
): { match: NameMatch; rest: readonly string[] } {
  const hasKind = args.length > trailing + 1;
  const kind = hasKind ? args[0]!.toLowerCase() : "exact";
  const [text, ...rest] = hasKind ? args.slice(1) : args;
  if (!matchTypes.includes(kind))
    throw directiveError(
      at,
      `${JSON.stringify(args[0])} is not a match type; supported types are ${matchTypes.join(", ")}`,
    );
  if (text === undefined || rest.length < trailing)
    throw directiveError(at, "has too few arguments");
  if (kind === "regex") return { match: { kind, pattern: parseRegex(text, at) }, rest };
  return { match: { kind: kind as Exclude<NameMatch["kind"], "regex">, text: fqdn(text) }, rest };
}

function parseAnswerRewrites(
  args: readonly string[],
  at: Directive,
): { auto: boolean; answers: AnswerRewrite[] } {
  const answers: AnswerRewrite[] = [];
  let auto = false;
  if (args.length > 0 && args[0] !== "answer")
    throw directiveError(at, `expected "answer", got ${JSON.stringify(args[0])}`);
  for (let i = 0; i < args.length;) {
    if (args[i] === "answer") i++;
    const field = args[i++];
    if (field === "auto") auto = true;
    else if (field === "name" || field === "value") {
      const [from, to] = [args[i++], args[i++]];
      if (from === undefined || to === undefined)
        throw directiveError(at, `answer ${field} takes two arguments`);
      const pattern = parseRegex(from, at);
      checkGroups(pattern, to, at);
      answers.push({ field, pattern, to: fqdn(to) });
    } else
      throw directiveError(
        at,
        `answer takes auto, name or value, not ${JSON.stringify(field ?? "nothing")}`,
      );
  }
  if (auto && answers.some((a) => a.field === "name"))
    throw directiveError(at, "answer auto and answer name are mutually exclusive");
  return { auto, answers };
}

const MAX_TTL = 2 ** 31 - 1;

export function parseRewriteRule(directive: Directive): RewriteRule {
  // A rule's arguments may be spread over the lines of a block.
  const words = [...directive.args, ...directive.options.flatMap((o) => [o.name, ...o.args])];
  const mode = words[0]?.toLowerCase();
  const continues = mode === "continue";
  const [keyword = "", ...args] = continues || mode === "stop" ? words.slice(1) : words;
  const field = keyword.toLowerCase();
  const at = directive;
  switch (field) {
    case "name": {
      const { match, rest } = parseNameMatch(args, at, 1);
      const [to = "", ...options] = rest;
      if (match.kind === "regex") checkGroups(match.pattern, to, at);
      const { auto, answers } = parseAnswerRewrites(options, at);
      return {
        continues,
        rewrite: { field, match, to: fqdn(to), auto: auto || match.kind === "exact", answers },
      };
    }
    case "ttl": {
      const { match, rest } = parseNameMatch(args, at, 1);
      const [, min, dash, max] = /^(\d*)(-?)(\d*)$/.exec(rest[0]!) ?? [];
      if (rest.length > 1 || (!min && !max) || (max && Number(min) > Number(max)))
        throw directiveError(
          at,
          `${JSON.stringify(rest.join(" "))} is not a TTL such as 30, 30-300, 30- or -300`,
        );
      const minTtl = Number(min || 0);
      return {
        continues,
        rewrite: { field, match, min: minTtl, max: dash ? Number(max || MAX_TTL) : minTtl },
      };
    }
    case "type": {
      const [from, to] = args.map((text) => typeNumber(text.toUpperCase()));
      if (args.length !== 2 || from === undefined || to === undefined)
        throw directiveError(at, "type takes two record types, such as ANY HINFO");
      return { continues, rewrite: { field, from, to } };
    }
    default:
      throw new ConfigError(
        at.line,
        `rewrite: ${JSON.stringify(field)} can't be rewritten, only name, ttl and type can`,
        at.file,
      );
  }
}
