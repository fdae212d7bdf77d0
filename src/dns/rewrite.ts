// The rewrite plugin: rewrites a query's name or type, and reverts that in the response.
import { findSubmatch } from "../platform/go-regex.ts";
import type { NameMatch, RewriteRule } from "./model/config.ts";
import type { RecordData, ResourceRecord } from "./wire.ts";

export interface RewrittenQuery {
  name: string;
  type: number;
  /** Rewrites a record of the response for the client. */
  restore(record: ResourceRecord): ResourceRecord;
}

type Change = (record: ResourceRecord) => ResourceRecord;

/** Replaces "{1}", "{2}", … with the capture groups. */
const expandGroups = (to: string, groups: readonly string[]) =>
  to.replace(/\{(\d+)\}/g, (all, n) => groups[Number(n)] ?? all);

function replaceName(match: NameMatch, to: string, name: string): string | undefined {
  if (match.kind === "regex") {
    const groups = findSubmatch(match.pattern, name);
    return groups ? expandGroups(to, groups) : undefined;
  }
  const { kind, text } = match;
  if (kind === "exact") return name === text ? to : undefined;
  if (kind === "prefix") return name.startsWith(text) ? to + name.slice(text.length) : undefined;
  if (kind === "suffix") return name.endsWith(text) ? name.slice(0, -text.length) + to : undefined;
  return name.includes(text) ? name.replaceAll(text, to) : undefined;
}

const toFqdn = (name: string) => `${name}.`;
const trimTrailingDot = (name: string) => name.replace(/\.$/, "");

/** Changes the name of a record. */
const rewriteName =
  (change: (name: string) => string): Change =>
  (record) => ({ ...record, name: trimTrailingDot(change(toFqdn(record.name))) });

/** Changes the first name in a record's data. */
const rewriteValue =
  (change: (name: string) => string): Change =>
  (record) => {
    const to = (name: string) => trimTrailingDot(change(toFqdn(name)));
    const { data } = record;
    let next: RecordData = data;
    if ("target" in data) next = { ...data, target: to(data.target) };
    else if (data.type === "SOA") next = { ...data, mname: to(data.mname) };
    else if (data.type === "OTHER") {
      const at = data.parts.findIndex((part) => typeof part === "string");
      next = {
        ...data,
        parts: data.parts.map((part, i) => (i === at ? to(part as string) : part)),
      };
    }
    return { ...record, data: next };
  };

/** Returns the rewritten query, or undefined if no rule matches. */
export function rewrite(
  rules: readonly RewriteRule[],
  name: string,
  type: number,
): RewrittenQuery | undefined {
  let [currentName, currentType] = [toFqdn(name), type];
  const changes: Change[] = [];
  let matched = false;
  for (const { continues, rewrite: rule } of rules) {
    if (rule.field === "type") {
      if (currentType !== rule.from) continue;
      currentType = rule.to;
    } else {
      const to = rule.field === "name" ? rule.to : currentName;
      const next = replaceName(rule.match, to, currentName);
      if (next === undefined) continue;
      if (rule.field === "ttl")
        changes.push((r) => ({ ...r, ttl: Math.min(rule.max, Math.max(rule.min, r.ttl)) }));
      else {
        const { match } = rule;
        const before = currentName;
        currentName = next;
        if (rule.auto) {
          // Also revert subdomains of the new name or, for a suffix rule, any name with the new
          // suffix.
          const isSuffix = match.kind === "suffix";
          const [from, original] = isSuffix ? [rule.to, match.text] : [next, before];
          const revert = (text: string) =>
            text === from || text.endsWith(isSuffix ? from : `.${from}`)
              ? text.slice(0, text.length - from.length) + original
              : text;
          changes.push(rewriteName(revert), rewriteValue(revert));
        }
        for (const { field, pattern, to } of rule.answers) {
          const change = (text: string) => {
            const groups = findSubmatch(pattern, text);
            return groups ? expandGroups(to, groups) : text;
          };
          changes.push(field === "name" ? rewriteName(change) : rewriteValue(change));
        }
      }
    }
    matched = true;
    if (!continues) break;
  }
  if (!matched) return undefined;
  return {
    name: trimTrailingDot(currentName),
    type: currentType,
    restore: (record) => changes.reduceRight((r, change) => change(r), record),
  };
}
