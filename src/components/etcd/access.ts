// etcd's flags that refuse clients and peers beyond the check of their CA.
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { logger } from "../../platform/log.ts";
import { parseChildren, parseElements, Tag } from "../../platform/tls/x509/der.ts";
import { fieldValue } from "../../rpc/model/fields.ts";
import type { Refusal } from "../../rpc/server.ts";
import { isAllowed } from "../../store/peer/certificate.ts";
import { parseFlagValue } from "../model/flag-errors.ts";
import type { EtcdFlagValues } from "./flags.ts";

/** Refuses what any of these refuses. Undefined if there is none, which costs requests nothing. */
export function anyRefusal(...candidates: (Refusal | undefined)[]): Refusal | undefined {
  const refusals = candidates.filter((each) => each !== undefined);
  if (refusals.length <= 1) return refusals[0];
  return (fields, peer) =>
    refusals.reduce<string | undefined>((found, each) => found ?? each(fields, peer), undefined);
}

/** Checks once for each connection, whose requests share one certificate buffer. */
function byCertificate(check: (der: Uint8Array) => string | undefined): Refusal {
  const verdicts = new WeakMap<Uint8Array, string | undefined>();
  return (_fields, { certificate }) => {
    if (!certificate) return undefined;
    return verdicts.getOrInsertComputed(certificate, () => check(certificate));
  };
}

const PEM_CRL = /-----BEGIN X509 CRL-----([^-]+)-----/;

/** The serial numbers in a certificate revocation list, in PEM or DER (RFC 5280, section 5.1). */
function revokedSerials(path: string): Set<bigint> {
  const content = readFileSync(path);
  const base64 = PEM_CRL.exec(content.toString("latin1"))?.[1];
  const [list] = parseElements(base64 ? Buffer.from(base64, "base64") : content);
  if (list?.tag !== Tag.sequence) throw new Error("not a certificate revocation list");
  const fields = parseChildren(parseChildren(list, 3)[0]!);
  const issued = fields.findIndex(({ tag }) => tag === Tag.utcTime || tag === Tag.generalizedTime);
  if (issued < 0) throw new Error("not a certificate revocation list");
  const entries = fields.slice(issued).find(({ tag }) => tag === Tag.sequence);
  const serials = (entries ? parseChildren(entries) : []).map(
    (entry) => parseChildren(entry, 2)[0]!,
  );
  return new Set(serials.map(({ content }) => BigInt(`0x${Buffer.from(content).toString("hex")}`)));
}

/** As in etcd, the file is read for each new connection, and one that cannot be read admits nobody. */
function byRevocationList(flag: string, path: string | undefined): Refusal | undefined {
  if (!path) return undefined;
  parseFlagValue(flag, path, revokedSerials);
  return byCertificate((der) => {
    const { serialNumber } = new X509Certificate(der);
    try {
      const isRevoked = revokedSerials(path).has(BigInt(`0x${serialNumber}`));
      return isRevoked ? `certificate serial ${serialNumber} revoked` : undefined;
    } catch (error) {
      logger("etcd").error(`Failed to read --${flag}; refusing the connection`, error);
      return "the certificate revocation list cannot be read";
    }
  });
}

function byHostName(hosts: readonly string[]): Refusal | undefined {
  if (hosts.length === 0) return undefined;
  return byCertificate((der) =>
    isAllowed(der, { commonNames: [], hosts })
      ? undefined
      : "client certificate authentication failed",
  );
}

/** Against DNS rebinding. Browsers check the name of a TLS server, and cannot send native gRPC. */
function byHostHeader(allowed: readonly string[]): Refusal | undefined {
  if (allowed.length === 0 || allowed.includes("*")) return undefined;
  return (fields) => {
    // A page cannot set this header.
    const isGrpc = fieldValue(fields, "te") === "trailers";
    if (isGrpc || fieldValue(fields, ":scheme") === "https") return undefined;
    const authority = fieldValue(fields, ":authority") ?? fieldValue(fields, "host") ?? "";
    const host = authority.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
    return allowed.includes(host) ? undefined : "the Host header is not in --host-whitelist";
  };
}

/** @throws UsageError for a file that cannot be used */
export const clientRefusal = (v: EtcdFlagValues): Refusal | undefined =>
  anyRefusal(
    byRevocationList("client-crl-file", v["client-crl-file"]),
    byHostName(v["client-cert-allowed-hostname"]),
    byHostHeader(v["host-whitelist"]),
  );

/** @throws UsageError for a file that cannot be used */
export const peerRefusal = (v: EtcdFlagValues): Refusal | undefined =>
  byRevocationList("peer-crl-file", v["peer-crl-file"]);
