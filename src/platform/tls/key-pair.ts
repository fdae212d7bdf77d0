// Explains a client certificate that the runtime cannot use, in the words of Go's crypto/tls.

/** Returns undefined for a valid pair in PEM, and if there is none. */
export function keyPairError({
  cert,
  key,
}: {
  cert?: string | undefined;
  key?: string | undefined;
}): Error | undefined {
  if (!cert || !key) return undefined;
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule("node:crypto");
  try {
    const isPair = new X509Certificate(cert).checkPrivateKey(createPrivateKey(key));
    return isPair ? undefined : new Error("tls: private key does not match public key");
  } catch (cause) {
    return new Error("tls: failed to parse the client certificate or its key", { cause });
  }
}
