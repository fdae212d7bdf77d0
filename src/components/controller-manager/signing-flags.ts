// The kube-controller-manager flags that select the CAs for CertificateSigningRequests.

import { createPrivateKey, X509Certificate } from "node:crypto";
import { type Option, text } from "../../api/options/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { ManagerSettings } from "../../controllers/framework/settings.ts";
import type { KeyPair } from "../../platform/crypto/certificate.ts";
import { findKeyPair } from "../../platform/crypto/key-pair.ts";
import { unpaired } from "../model/definition.ts";
import { readNamedFile } from "../model/flag-file.ts";

/** Signer names by their part of the flag name. */
const signers = {
  "kubelet-serving": "kubernetes.io/kubelet-serving",
  "kubelet-client": "kubernetes.io/kube-apiserver-client-kubelet",
  "kube-apiserver-client": "kubernetes.io/kube-apiserver-client",
  "legacy-unknown": "kubernetes.io/legacy-unknown",
} as const;

type Kind = keyof typeof signers;
type Name = `cluster-signing-${"" | `${Kind}-`}${"cert" | "key"}-file`;

const kinds = Object.keys(signers) as Kind[];

export const signingFlags = {
  "cluster-signing-cert-file": text(
    "FILE",
    "",
    "CA certificate file to sign CertificateSigningRequests of all signers",
  ),
  "cluster-signing-key-file": text("FILE", "", "private key file for --cluster-signing-cert-file"),
  ...Object.fromEntries(
    kinds.flatMap((kind) => [
      [
        `cluster-signing-${kind}-cert-file`,
        text(
          "FILE",
          "",
          `CA certificate file for the signer ${signers[kind]} only; the other signers then need their own`,
        ),
      ],
      [
        `cluster-signing-${kind}-key-file`,
        text("FILE", "", `private key file for --cluster-signing-${kind}-cert-file`),
      ],
    ]),
  ),
} as Record<Name, Option<string>>;

/** The problems of certificates without a key, and of keys without a certificate. */
export const unpairedSigningFlags = (o: Readonly<Record<Name, string>>): (string | false)[] =>
  ["" as const, ...kinds.map((kind) => `${kind}-` as const)].map((prefix) =>
    unpaired(o, `cluster-signing-${prefix}cert-file`, `cluster-signing-${prefix}key-file`),
  );

/**
 * Returns a loader for a certificate flag and its key flag. Throws UsageError if the pair
 * is invalid.
 */
function caLoader(
  o: Readonly<Record<Name, string>>,
  prefix: "" | `${Kind}-`,
): (() => KeyPair) | undefined {
  const [certFlag, keyFlag] = [
    `cluster-signing-${prefix}cert-file`,
    `cluster-signing-${prefix}key-file`,
  ] as const;
  if (!o[certFlag] && !o[keyFlag]) return undefined;
  const pair = (): KeyPair => {
    const cert = readNamedFile(certFlag, o[certFlag]);
    const key = readNamedFile(keyFlag, o[keyFlag]);
    // During a rotation, the file has several CAs.
    return findKeyPair(cert, key) ?? { cert, key };
  };
  const { cert, key } = pair();
  let keyMatches: boolean;
  try {
    keyMatches = new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
  } catch (error) {
    throw new UsageError(
      `--${certFlag} and --${keyFlag} must be a PEM certificate and its private key: ${(error as Error).message}`,
    );
  }
  if (!keyMatches)
    throw new UsageError(`--${keyFlag}: ${o[keyFlag]} is not the key of ${o[certFlag]}`);
  return pair;
}

/**
 * Looks up a signer's CA, rereading the files each time because they may be replaced. Undefined if
 * no CA is set.
 */
export function signerCaLookup(o: Readonly<Record<Name, string>>): ManagerSettings["signingCaOf"] {
  const defaultLoader = caLoader(o, "");
  const loadersBySigner = new Map<string, () => KeyPair>();
  for (const kind of kinds) {
    const pair = caLoader(o, `${kind}-`);
    if (pair) loadersBySigner.set(signers[kind], pair);
  }
  if (defaultLoader && loadersBySigner.size)
    throw new UsageError(
      "--cluster-signing-cert-file applies to all signers and cannot be combined with per-signer files",
    );
  if (defaultLoader) return defaultLoader;
  return loadersBySigner.size ? (signer) => loadersBySigner.get(signer)?.() : undefined;
}
