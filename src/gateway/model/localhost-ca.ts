// The CA for https://NAME.localhost. A user who trusts it risks no other site, because clients
// enforce its name constraints.
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";

const DAY = 86_400_000;
/** Apple's systems refuse a server certificate that is valid for over 825 days. */
const SERVER_LIFETIME = 365 * DAY;
const CA_LIFETIME = 3650 * DAY;
/** Clients choose the names, so the number of certificates needs a limit. */
const MAX_CERTIFICATES = 256;
const LOCALHOST_NAME = /^([a-z0-9_-]{1,63}\.)*localhost$/;

export const DEFAULT_COMMON_NAME = "kubun default certificate";

/** @param clusterId distinguishes the CAs of several clusters in a trust store */
export const createLocalhostCa = (clusterId: string, now: number = Date.now()): KeyPair =>
  issueCertificate({
    commonName: `kubun localhost CA ${clusterId}`,
    isCa: true,
    permittedDomain: "localhost",
    usages: ["serverAuth"],
    notBefore: new Date(now - DAY),
    notAfter: new Date(now + CA_LIFETIME),
  });

/** Issues a certificate for each name, because clients refuse the wildcard *.localhost. */
export class LocalhostCertificates {
  readonly #ca: KeyPair;
  readonly #issued = new Map<string, { pair: KeyPair; renewAt: number }>();

  constructor(ca: KeyPair) {
    this.#ca = ca;
  }

  /**
   * Returns undefined for a name outside localhost.
   * @param name in lower case
   */
  for(name: string, now: number = Date.now()): KeyPair | undefined {
    if (!LOCALHOST_NAME.test(name)) return undefined;
    const known = this.#issued.get(name);
    if (known && now < known.renewAt) return known.pair;
    const pair = issueCertificate(
      {
        commonName: DEFAULT_COMMON_NAME,
        hosts: [name],
        usages: ["serverAuth"],
        notBefore: new Date(now - DAY),
        notAfter: new Date(now + SERVER_LIFETIME),
      },
      this.#ca,
    );
    if (this.#issued.size >= MAX_CERTIFICATES) this.#issued.clear();
    this.#issued.set(name, { pair, renewAt: now + SERVER_LIFETIME / 2 });
    return pair;
  }
}
