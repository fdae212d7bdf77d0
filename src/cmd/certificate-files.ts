// Follows the files of certificates and authorities, as upstream's components do:
// whoever renews one expects that no restart is needed.
import { X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { certificatesIn, type KeyPair } from "../platform/crypto/certificate.ts";
import type { Logger } from "../platform/log.ts";
import type { CertificateFlags } from "./health-server.ts";

/** Milliseconds. The files are often links that are replaced, which no watch of them would tell. */
const PERIOD = 2000;

export interface Following<T> {
  /** What was read at the start. */
  first: T;
  /** Throws for what it can't use, as while only one file of a pair is new. */
  use(next: T): Promise<void> | void;
  signal: AbortSignal;
  log: Logger;
}

/** Resolves at the signal. */
async function follow(
  file: string,
  others: readonly string[],
  { first, use, signal, log }: Following<string[]>,
  period: number,
): Promise<void> {
  let used = first;
  let trouble: string | undefined;
  while (file && !signal.aborted) {
    try {
      await delay(period, undefined, { signal, ref: false });
      const next = await Promise.all([file, ...others].map((path) => readFile(path, "utf8")));
      if (next.every((text, i) => text === used[i])) continue;
      await use(next);
      [used, trouble] = [next, undefined];
      log.info("Reloaded certificate file", { file });
    } catch (error) {
      if (!signal.aborted && trouble !== `${error}`)
        log.error("Failed to reload certificate file; keeping the previous certificates", error, { file });
      trouble = `${error}`;
    }
  }
}

/** --tls-cert-file with its key. */
export function followCertificateFiles(
  flags: CertificateFlags,
  { first, use, ...rest }: Following<KeyPair>,
  period = PERIOD,
): Promise<void> {
  const usePair = ([cert = "", key = ""]: string[]) => use({ cert, key });
  return follow(flags["tls-cert-file"], [flags["tls-private-key-file"]], { ...rest, first: [first.cert, first.key], use: usePair }, period);
}

/** A file such as --client-ca-file, where one is given. */
export function followAuthorities(file: string | undefined, { first, use, ...rest }: Following<string>, period = PERIOD): Promise<void> {
  const useChecked = ([pem = ""]: string[]) => {
    const whole = certificatesIn(pem).map((one) => new X509Certificate(one));
    // One that is being written would shut users out.
    if (whole.length === 0 || whole.length < pem.split("-----BEGIN CERTIFICATE").length - 1)
      throw new Error("the file has no complete certificate");
    return use(pem);
  };
  return follow(file ?? "", [], { ...rest, first: [first], use: useChecked }, period);
}
