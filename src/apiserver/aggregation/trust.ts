// Publishes the CAs and request headers with which aggregated API servers authenticate users.

import type { KubeObject } from "../../api/object.ts";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { notAfterOf } from "../../platform/crypto/certificate-request.ts";
import type { RequestHeaders } from "../model/request-headers.ts";

/** The headers that this server's proxy sends. */
export const proxiedHeaders: Omit<RequestHeaders, "clientCa" | "allowedNames"> = {
  usernameHeaders: ["X-Remote-User"],
  uidHeaders: ["X-Remote-Uid"],
  groupHeaders: ["X-Remote-Group"],
  extraHeadersPrefix: ["X-Remote-Extra-"],
};

/** Milliseconds for which an expired CA is kept. */
const CLOCK_SKEW = 300_000;

type Data = Readonly<Record<string, string | undefined>>;

/** Merges PEM bundles, without expired and duplicate certificates. */
function bundle(pems: readonly (string | undefined)[], now: number): string {
  const all = new Map(
    pems.flatMap((pem) => certificatesIn(pem ?? "")).map((pem) => [pem.replace(/\s/g, ""), pem]),
  );
  const isUnexpired = (pem: string) => (notAfterOf(pem)?.getTime() ?? 0) > now - CLOCK_SKEW;
  return [...all.values().filter(isUnexpired)].map((pem) => `${pem}\n`).join("");
}

/** Parses a JSON list of strings. Anything else counts as empty. */
function parseStringList(json = "[]"): string[] {
  try {
    const value: unknown = JSON.parse(json);
    return Array.isArray(value) ? value.filter((item) => typeof item === "string") : [];
  } catch {
    return [];
  }
}

/**
 * Builds kube-system/extension-apiserver-authentication by merging into the stored data. During a
 * CA rotation the API servers have different CA bundles, and would otherwise keep overwriting each
 * other's data.
 */
export function authenticationConfig(
  clientCa: string,
  headers: RequestHeaders | undefined,
  stored: Data | undefined,
  now: number,
): KubeObject & Record<string, unknown> {
  const mergeCas = (key: string, configured: string | undefined) => {
    const all = bundle([stored?.[key], configured], now);
    return all ? { [key]: all } : undefined;
  };
  const mergeNames = (key: string, configured: readonly string[] = []) => ({
    [key]: JSON.stringify([...new Set([...parseStringList(stored?.[key]), ...configured])]),
  });
  const proxies = mergeCas("requestheader-client-ca-file", headers?.clientCa);
  const configured = headers?.clientCa ? headers : undefined;
  const uids = mergeNames("requestheader-uid-headers", configured?.uidHeaders);
  const data = {
    ...mergeCas("client-ca-file", clientCa),
    ...(proxies && {
      ...proxies,
      ...mergeNames("requestheader-allowed-names", configured?.allowedNames),
      ...mergeNames("requestheader-extra-headers-prefix", configured?.extraHeadersPrefix),
      ...mergeNames("requestheader-group-headers", configured?.groupHeaders),
      ...mergeNames("requestheader-username-headers", configured?.usernameHeaders),
      ...(Object.values(uids)[0] === "[]" ? {} : uids),
    }),
  };
  const metadata = { name: "extension-apiserver-authentication", namespace: "kube-system" };
  // An empty map is not stored, so it would always count as a change.
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata,
    data: Object.keys(data).length > 0 ? data : undefined,
  };
}
