// CoreDNS's template plugin: makes records from the query.
import { findSubmatch } from "../platform/go-regex.ts";
import { isInZones, type RecordTemplate, type TemplateConfig } from "./model/config.ts";
import { typeText } from "./model/types.ts";
import { parseRecord } from "./record-text.ts";
import { CLASS_IN, Rcode, RecordType, type Reply, type ResourceRecord } from "./wire.ts";

const SERVER_FAILURE: Reply = { rcode: Rcode.SERVFAIL, authoritative: false, answers: [] };

/** The fields that the first matching pattern gives to the templates. */
function matchFields({ patterns }: TemplateConfig, fqdn: string): object | undefined {
  for (const pattern of patterns) {
    const groups = findSubmatch(pattern, fqdn);
    if (!groups) continue;
    const named = Object.entries<number>(pattern.namedGroups()).map(([key, i]) => [key, groups[i]]);
    return {
      Regex: pattern.pattern(),
      Match: groups,
      Group: { ...groups, ...Object.fromEntries(named) },
    };
  }
  return undefined;
}

/** Returns undefined to pass the query on. Throws if a template gives no valid record. */
export function answerFromTemplates(
  templates: readonly TemplateConfig[],
  name: string,
  type: number,
): Reply | undefined {
  for (const template of templates) {
    const zone = template.zones.find((each) => isInZones(name, [each]));
    const isAny = type === RecordType.ANY || template.type === RecordType.ANY;
    if (zone === undefined || !(isAny || type === template.type)) continue;
    const fqdn = `${name}.`;
    const match = matchFields(template, fqdn);
    if (!match && isInZones(name, template.fallthrough)) continue;
    if (!match || template.rcode === Rcode.SERVFAIL) return SERVER_FAILURE;
    const fields = {
      ...match,
      Zone: `${zone}.`,
      Name: fqdn,
      Class: "IN",
      Type: typeText(type === RecordType.ANY ? template.type : type),
      Question: { Name: fqdn, Qtype: type, Qclass: CLASS_IN },
    };
    const recordOf = (render: RecordTemplate): ResourceRecord => parseRecord(render(fields));
    return {
      rcode: template.rcode,
      authoritative: true,
      answers: template.answers.map(recordOf),
      authorities: template.authorities.map(recordOf),
      additionals: template.additionals.map(recordOf),
    };
  }
  return undefined;
}
