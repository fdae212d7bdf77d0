// Parses the template plugin: `template CLASS TYPE [ZONE...] { ... }`.

import { compileGoTemplate } from "../../api/template/run.ts";
import { compileRE2 } from "../../platform/re2.ts";
import type { RecordTemplate, TemplateConfig } from "../model/config.ts";
import { typeNumber } from "../model/types.ts";
import type { Directive } from "./parser.ts";
import { checkArgCount, directiveError, parseOptions, parseZonesOrDefault } from "./values.ts";

/** In the order of their numbers. */
const rcodes = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED"];

/** Go's strconv.ParseUint. */
function parseUnsigned(text: string, base: number, bits: number): number {
  const number = base === 0 ? Number(text) : Number.parseInt(text, base);
  const hasOnlyDigits = base === 0 || [...text].every((c) => Number.parseInt(c, base) >= 0);
  if (hasOnlyDigits && number < 2 ** (bits || 64)) return number;
  throw new Error(`${JSON.stringify(text)} is not a number of ${bits} bits in base ${base}`);
}

function compileRecord(text: string): RecordTemplate {
  const [, field] = /\{\{(?:[^}]*[\s(])?(\.(?:Remote|Message|Meta))\b/.exec(text) ?? [];
  if (field) throw new Error(`${field} is not supported`);
  return compileGoTemplate(text, { parseInt: parseUnsigned });
}

/** Returns the handler of an option that adds each of its arguments to a list. */
const addTo =
  <T>(list: T[], compile: (text: string) => T) =>
  (option: Directive): void => {
    checkArgCount(option, option, 1, Number.POSITIVE_INFINITY);
    try {
      list.push(...option.args.map((text) => compile(text)));
    } catch (error) {
      throw directiveError(option, (error as Error).message);
    }
  };

export function parseTemplate(directive: Directive, blockZones: readonly string[]): TemplateConfig {
  checkArgCount(directive, directive, 2, Number.POSITIVE_INFINITY);
  const [queryClass, typeName, ...names] = directive.args;
  if (queryClass !== "IN" && queryClass !== "ANY")
    throw directiveError(directive, `the class must be IN or ANY, not ${queryClass}`);
  const type = typeNumber(typeName!);
  if (type === undefined) throw directiveError(directive, `${typeName} is not a record type`);
  const zones = parseZonesOrDefault(names, blockZones, directive);
  const config: TemplateConfig = {
    type,
    zones: zones.toSorted((a, b) => b.length - a.length),
    patterns: [],
    rcode: 0,
    answers: [],
    authorities: [],
    additionals: [],
    fallthrough: [],
  };
  parseOptions(directive, {
    match: addTo(config.patterns, (text) => compileRE2(text)),
    answer: addTo(config.answers, compileRecord),
    authority: addTo(config.authorities, compileRecord),
    additional: addTo(config.additionals, compileRecord),
    rcode: (option) => {
      config.rcode = rcodes.indexOf(option.args.join());
      if (config.rcode < 0) throw directiveError(option, `takes one of ${rcodes.join(", ")}`);
    },
    fallthrough: (option) => {
      config.fallthrough = parseZonesOrDefault(option.args, [""], option);
    },
    // As in CoreDNS, the target of a CNAME is looked up without this option too.
    upstream: () => {},
  });
  if (config.patterns.length === 0) config.patterns.push(compileRE2(".*"));
  return config;
}
