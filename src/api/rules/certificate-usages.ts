// The key usages of CertificateSigningRequests (k8s.io/api/certificates/v1, KeyUsage).

/** Bits of the extension keyUsage, by RFC 5280's names. */
export const keyUsages = {
  signing: "digitalSignature",
  "digital signature": "digitalSignature",
  "content commitment": "nonRepudiation",
  "key encipherment": "keyEncipherment",
  "key agreement": "keyAgreement",
  "data encipherment": "dataEncipherment",
  "cert sign": "keyCertSign",
  "crl sign": "cRLSign",
  "encipher only": "encipherOnly",
  "decipher only": "decipherOnly",
} as const;

/** Purposes of the extension extKeyUsage, as object identifiers. */
export const extendedUsages = {
  any: "2.5.29.37.0",
  "server auth": "1.3.6.1.5.5.7.3.1",
  "client auth": "1.3.6.1.5.5.7.3.2",
  "code signing": "1.3.6.1.5.5.7.3.3",
  "email protection": "1.3.6.1.5.5.7.3.4",
  "s/mime": "1.3.6.1.5.5.7.3.4",
  "ipsec end system": "1.3.6.1.5.5.7.3.5",
  "ipsec tunnel": "1.3.6.1.5.5.7.3.6",
  "ipsec user": "1.3.6.1.5.5.7.3.7",
  timestamping: "1.3.6.1.5.5.7.3.8",
  "ocsp signing": "1.3.6.1.5.5.7.3.9",
  "microsoft sgc": "1.3.6.1.4.1.311.10.3.3",
  "netscape sgc": "2.16.840.1.113730.4.1",
} as const;

export const isKeyUsage = (usage: string): usage is keyof typeof keyUsages => usage in keyUsages;
export const isExtendedUsage = (usage: string): usage is keyof typeof extendedUsages =>
  usage in extendedUsages;

export const allUsages = [...Object.keys(keyUsages), ...Object.keys(extendedUsages)].sort();
