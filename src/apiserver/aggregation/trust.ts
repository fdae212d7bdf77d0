// What API servers behind this one read to know its users: whose certificates
// to trust, and in which headers the front proxy says who asks.

import type { KubeObject } from "../../api/object.ts";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { endOf } from "../../platform/crypto/certificate-request.ts";
import type { RequestHeaders } from "../model/request-headers.ts";

/** Those that the proxy here sends. */
export const proxiedHeaders: Omit<RequestHeaders, "clientCa" | "allowedNames"> = {
  usernameHeaders: ["X-Remote-User"],
  uidHeaders: ["X-Remote-Uid"],
  groupHeaders: ["X-Remote-Group"],
  extraHeadersPrefix: ["X-Remote-Extra-"],
};

/** Milliseconds after its end that an authority stays, for servers whose clocks differ. */
const SLACK = 300_000;

type Data = Readonly<Record<string, string | undefined>>;

/** The certificates of all of them that have not ended, each once. */
function bundle(pems: readonly (string | undefined)[], now: number): string {
  const all = new Map(pems.flatMap((pem) => certificatesIn(pem ?? "")).map((pem) => [pem.replace(/\s/g, ""), pem]));
  const holds = (pem: string) => (endOf(pem)?.getTime() ?? 0) > now - SLACK;
  return [...all.values().filter(holds)].map((pem) => `${pem}\n`).join("");
}

/** Nothing where somebody wrote another thing there than a list. */
function listIn(json = "[]"): string[] {
  try {
    const value: unknown = JSON.parse(json);
    return Array.isArray(value) ? value.filter((item) => typeof item === "string") : [];
  } catch {
    return [];
  }
}

/**
 * kube-system/extension-apiserver-authentication. A server adds what it trusts to what is there: while an authority
 * is replaced, the servers of a cluster differ, and each would otherwise undo the others' writes for ever.
 */
export function authenticationConfig(
  clientCa: string,
  headers: RequestHeaders | undefined,
  stored: Data | undefined,
  now: number,
): KubeObject & Record<string, unknown> {
  const authorities = (key: string, own: string | undefined) => {
    const all = bundle([stored?.[key], own], now);
    return all ? { [key]: all } : undefined;
  };
  const names = (key: string, own: readonly string[] = []) => ({ [key]: JSON.stringify([...new Set([...listIn(stored?.[key]), ...own])]) });
  const proxies = authorities("requestheader-client-ca-file", headers?.clientCa);
  const own = headers?.clientCa ? headers : undefined;
  const uids = names("requestheader-uid-headers", own?.uidHeaders);
  const data = {
    ...authorities("client-ca-file", clientCa),
    ...(proxies && {
      ...proxies,
      ...names("requestheader-allowed-names", own?.allowedNames),
      ...names("requestheader-extra-headers-prefix", own?.extraHeadersPrefix),
      ...names("requestheader-group-headers", own?.groupHeaders),
      ...names("requestheader-username-headers", own?.usernameHeaders),
      ...(Object.values(uids)[0] === "[]" ? {} : uids),
    }),
  };
  const metadata = { name: "extension-apiserver-authentication", namespace: "kube-system" };
  // An empty map is not stored, and would differ from what is each time.
  return { apiVersion: "v1", kind: "ConfigMap", metadata, data: Object.keys(data).length > 0 ? data : undefined };
}
