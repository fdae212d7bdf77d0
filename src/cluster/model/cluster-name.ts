/**
 * Throws an Error that describes valid names. A name is a path component, and part of a kubeconfig
 * context.
 */
export function parseClusterName(text: string): string {
  if (/^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/.test(text)) return text;
  throw new Error(
    "must be at most 63 lowercase letters, digits, '-' or '.', and start and end with a letter or digit",
  );
}
