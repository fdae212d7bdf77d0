// Reloads certificate and CA files when they change, as upstream's components do, so that renewal
// needs no restart.
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { certificatesIn, type KeyPair } from "../../platform/crypto/certificate.ts";
import type { Logger } from "../../platform/log.ts";
import type { CertificateFlags } from "./certificate.ts";

/** Milliseconds. The files are polled because a watch would miss a replaced symlink. */
const PERIOD = 2000;

export interface ReloadOptions<T> {
  /** The initial content. */
  initial: T;
  /** Throws for invalid content, as when only one file of a pair has been replaced. */
  onChange(next: T): Promise<void> | void;
  signal: AbortSignal;
  log: Logger;
}

/** Resolves when the signal aborts. */
async function pollFiles(
  file: string,
  others: readonly string[],
  { initial, onChange, signal, log }: ReloadOptions<string[]>,
  period: number,
): Promise<void> {
  let current = initial;
  let lastError: string | undefined;
  while (file && !signal.aborted) {
    try {
      await delay(period, undefined, { signal, ref: false });
      const next = await Promise.all([file, ...others].map((path) => readFile(path, "utf8")));
      if (next.every((text, i) => text.trim() === current[i]?.trim())) continue;
      await onChange(next);
      [current, lastError] = [next, undefined];
      log.info("Reloaded certificate file", { file });
    } catch (error) {
      if (!signal.aborted && lastError !== `${error}`)
        log.error("Failed to reload certificate file; keeping the previous certificates", error, {
          file,
        });
      lastError = `${error}`;
    }
  }
}

/** Reloads --tls-cert-file and its key. */
export function watchCertificateFiles(
  flags: CertificateFlags,
  { initial, onChange, ...rest }: ReloadOptions<KeyPair>,
  period = PERIOD,
): Promise<void> {
  const usePair = ([cert = "", key = ""]: string[]) => onChange({ cert, key });
  return pollFiles(
    flags["tls-cert-file"],
    [flags["tls-private-key-file"]],
    { ...rest, initial: [initial.cert, initial.key], onChange: usePair },
    period,
  );
}

/** Reloads a client certificate and its key, if set. */
export function watchClientCertificate(
  certFile: string | undefined,
  keyFile: string | undefined,
  { initial, onChange, ...rest }: ReloadOptions<KeyPair>,
): Promise<void> {
  const useChecked = ([cert = "", key = ""]: string[]) => {
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw new Error("the key does not belong to the certificate");
    return onChange({ cert, key });
  };
  const options = { ...rest, initial: [initial.cert, initial.key], onChange: useChecked };
  return pollFiles(certFile ?? "", [keyFile ?? ""], options, PERIOD);
}

/** Reloads a CA bundle such as --client-ca-file, if set. */
export function watchCaBundle(
  file: string | undefined,
  { initial, onChange, ...rest }: ReloadOptions<string>,
  period = PERIOD,
): Promise<void> {
  const useChecked = ([pem = ""]: string[]) => {
    const parsed = certificatesIn(pem).map((one) => new X509Certificate(one));
    // A partly written bundle would lock users out.
    if (parsed.length === 0 || parsed.length < pem.split("-----BEGIN CERTIFICATE").length - 1)
      throw new Error("the file has no complete certificate");
    return onChange(pem);
  };
  return pollFiles(file ?? "", [], { ...rest, initial: [initial], onChange: useChecked }, period);
}
