// Expires the certificates of a stopped cluster.
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { issueCertificate } from "../../src/platform/crypto/certificate.ts";

const DAY = 86_400_000;
const SERVER = "1.3.6.1.5.5.7.3.1";
const CLIENT = "1.3.6.1.5.5.7.3.2";

/**
 * Recursively reissues every leaf certificate so that it expired yesterday. Returns their number.
 */
export function expireCertificates(dir: string): number {
  const caFiles = ["ca.crt", "ca.key"].map((file) => join(dir, file));
  if (!caFiles.every(existsSync)) return 0;
  const [cert, key] = caFiles.map((file) => readFileSync(file, "utf8")) as [string, string];
  let count = 0;
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    const file = join(dir, entry.name);
    if (entry.isDirectory()) count += expireCertificates(file);
    if (!entry.name.endsWith(".crt") || entry.name === "ca.crt") continue;
    const old = new X509Certificate(readFileSync(file));
    const subjectValues = (attribute: string) =>
      old.subject
        .split("\n")
        .flatMap((part) =>
          part.startsWith(`${attribute}=`) ? [part.slice(attribute.length + 1)] : [],
        );
    const usages = old.keyUsage ?? [];
    const pair = issueCertificate(
      {
        commonName: subjectValues("CN")[0]!,
        organizations: subjectValues("O"),
        hosts: old.subjectAltName
          ?.split(", ")
          .map((name) => name.replace(/^(DNS|IP Address):/, "")),
        usages: [
          ...(usages.includes(SERVER) ? (["serverAuth"] as const) : []),
          ...(usages.includes(CLIENT) ? (["clientAuth"] as const) : []),
        ],
        notBefore: new Date(Date.now() - 366 * DAY),
        notAfter: new Date(Date.now() - DAY),
      },
      { cert, key },
    );
    writeFileSync(file, pair.cert);
    writeFileSync(file.replace(/crt$/, "key"), pair.key);
    count++;
  }
  return count;
}
