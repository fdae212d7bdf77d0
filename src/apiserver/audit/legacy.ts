// Formats an audit event for --audit-log-format=legacy (k8s.io/apiserver/pkg/audit/format.go).
import type { Event } from "./record.ts";

interface User {
  readonly username?: string;
  readonly groups?: readonly string[];
}

interface Fields {
  readonly auditID: string;
  readonly stage: string;
  readonly requestURI: string;
  readonly verb: string;
  readonly user: User;
  readonly impersonatedUser?: User;
  readonly sourceIPs?: readonly string[];
  readonly userAgent?: string;
  readonly objectRef?: { readonly namespace?: string };
  readonly responseStatus?: { readonly code?: number };
  readonly requestReceivedTimestamp: string;
}

const quoted = JSON.stringify;
const formatGroups = (groups: readonly string[] = []) => groups.map((g) => quoted(g)).join(",");

export function legacyLine({ fields }: Event): string {
  const e = fields as unknown as Fields;
  const { user, impersonatedUser: as } = e;
  const parts = {
    id: e.auditID,
    stage: e.stage,
    ip: e.sourceIPs?.[0] ?? "<unknown>",
    method: e.verb,
    user: user.username || "<none>",
    groups: user.username && user.groups?.length ? formatGroups(user.groups) : "<none>",
    as: as ? as.username : "<self>",
    asgroups: as?.groups ? formatGroups(as.groups) : "<lookup>",
    "user-agent": e.userAgent ?? "",
    namespace: e.objectRef?.namespace || "<none>",
    uri: e.requestURI,
    response: e.responseStatus ? String(e.responseStatus.code ?? 0) : "<deferred>",
  };
  const text = Object.entries(parts).map(([name, value]) => `${name}=${quoted(value)}`);
  return `${e.requestReceivedTimestamp.replace(/\.?0+Z$/, "Z")} AUDIT: ${text.join(" ")}\n`;
}
