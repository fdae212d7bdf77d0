// Recognizes the credentials that lie in project directories, by their paths and their content.
// Paths begin with a slash.
import { createPrivateKey, createPublicKey } from "node:crypto";

/** A .env file, unless its name marks it as a template. */
const ENV_FILE = /\/(\.env([-._~][^/]*)?|env\.local)(?<!example|sample|template|dist)$/;

/** Other programs' directories. A Git repository has remotes' tokens, and every deleted file. */
const DIRECTORY =
  /\/(\.(git|ssh|gnupg|kube|aws|azure|oci|terraform(\.d)?)|\.config\/(gcloud|gh|rclone|sops))$/;

const paths: readonly RegExp[] = [
  ENV_FILE,
  /\/(\.envrc|\.dev\.vars(\.[^/]*)?|[^/]+\.env)(?<!(example|sample|template)(\.env)?)$/,
  /[/.]kubeconfig$/,
  /\/id_(rsa|dsa|ecdsa|ed25519)(_sk)?$/,
  /\.(p8|p12|pfx|ppk|jks|keystore|kdbx|tfvars|tfstate(\.backup)?)$/,
  /\/[._]netrc$/,
  // In a worktree or a submodule, it is a file that has a path on this machine.
  /\/\.git$/,
  /\/\.(npmrc|pypirc|git-credentials|pgpass|my\.cnf|vault-token|s3cfg|boto|dockercfg)$/,
  /\/\.(bash|zsh|psql|mysql)_history$/,
];

/** A text is a credential if it matches every pattern of a row. */
const contents: readonly (readonly RegExp[])[] = [
  // PEM, OpenSSH and PGP keys, also inside JSON, such as a Google service account's.
  [/-----BEGIN [A-Z0-9 ]{0,20}PRIVATE KEY( BLOCK)?-----/, /[A-Za-z0-9+/]{40}/],
  [/^AGE-SECRET-KEY-1/m],
  [/"kty" ?:/, /"[dk]" ?: ?"[\w-]{20}/],
  // A kubeconfig.
  [/\bclusters"?:/, /\busers"?:/, /\b(client-key-data|token|password|id-token)"?:/],
  // The manifest of a Secret.
  [/\bkind"?: ?["']?Secret\b/, /\b(data|stringData)"?:/],
  // The output of `kubectl create token`.
  [/^eyJ[\w-]+\.eyJ[\w-]+\.[\w-]+\s*$/],
  [/\baws_secret_access_key ?[=:] ?["']?[A-Za-z0-9+/]{20}/i],
  // The logins of Docker and Podman, and of Google's tools.
  [/"auths" ?:/, /"(auth|password|identitytoken)" ?:/],
  [/"(client_secret|refresh_token)" ?: ?"[\w./-]{20}/],
  // .yarnrc.yml and bunfig.toml, unless they refer to a variable.
  [/\bnpmAuth(Token|Ident): ["']?[\w-]/],
  [/^\[install/m, /\b(token|password) ?= ?["'][^$"']/],
];

/** Unless the password is a variable or a placeholder, or the server is the machine itself. */
const URL_WITH_PASSWORD =
  /\b[a-z][a-z\d+]{1,20}:\/\/[^\s/:@"']{0,100}:[^\s/@"'$<{%*][^\s/@"']{0,200}@(?!localhost\b|127\.)/;
const TEMPLATE = /example|sample|template|\.dist$/;
const PUBLIC_KEY = /^-----BEGIN [A-Z ]{0,20}(PUBLIC KEY|CERTIFICATE)|^(ssh|ecdsa)-[\w-]+ AAAA/m;

/** The application needs these, whatever they quote. */
const SOURCE_FILE =
  /(\/package\.json|\.([cm]?[jt]sx?|vue|svelte|astro|map|html?|mdx?|py|rb|php|go|rs|java|lua|pm|sh))$/;

/** Bytes. A longer file is no key or configuration. */
export const MAX_CREDENTIAL_SIZE = 1 << 20;

/**
 * Packages are published, and some need the sample keys that they ship.
 * @param localPackages the names of those that were copied from a directory instead
 */
export function isInDependency(path: string, localPackages: readonly string[] = []): boolean {
  const below = path.split("/node_modules/").slice(1).at(-1);
  return below !== undefined && !localPackages.some((name) => below.startsWith(`${name}/`));
}

export const isCredentialDirectory = (path: string): boolean => DIRECTORY.test(path);

/** Bytes. An RSA key of 16,384 bits has fewer. */
const MAX_DER_SIZE = 10_000;
const DER_SEQUENCE = 0x30;

function isDer(key: Buffer, parse: () => unknown): boolean {
  if (key[0] !== DER_SEQUENCE || key.length > MAX_DER_SIZE) return false;
  try {
    parse();
    return true;
  } catch {
    return false;
  }
}

const isPrivateDer = (key: Buffer): boolean =>
  (["pkcs8", "pkcs1", "sec1"] as const).some((type) =>
    isDer(key, () => createPrivateKey({ key, format: "der", type })),
  );

const isPublicKey = (key: Buffer): boolean =>
  PUBLIC_KEY.test(key.toString("latin1")) ||
  isDer(key, () => createPublicKey({ key, format: "der", type: "spki" }));

/** @param read returns the content, or undefined for a link and a long file */
export function isCredentialFile(path: string, read: () => Buffer | undefined): boolean {
  if (paths.some((pattern) => pattern.test(path))) return true;
  const bytes = SOURCE_FILE.test(path) ? undefined : read();
  // A symmetric key has no format by which it could be recognized.
  if (path.endsWith(".key") && !(bytes && isPublicKey(bytes))) return true;
  if (!bytes) return false;
  if (isPrivateDer(bytes)) return true;
  if (bytes.includes(0)) return false;
  const text = bytes.toString("latin1");
  return (
    contents.some((row) => row.every((pattern) => pattern.test(text))) ||
    (!TEMPLATE.test(path) && URL_WITH_PASSWORD.test(text))
  );
}
