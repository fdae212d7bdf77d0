// Recognizes the credentials that lie in project directories. Paths are as in images/bytes.ts.
import { createPrivateKey } from "node:crypto";
import { closeSync, openSync, readSync, type Stats } from "node:fs";
import { bytesOf } from "../images/bytes.ts";

/** A repository has remotes' tokens, and every deleted file. */
export const GIT_DIRECTORY = /\/\.git(\/|$)/;

/** A .env file, unless its name marks it as a template. */
const ENV_FILE =
  /\/(\.env([-._~][^/]*)?|[^/]+\.env|\.envrc|\.dev\.vars)(?<!(example|sample|template|schema|dist)(\.env)?)$/;

/** Where other programs keep their logins. A name proves nothing, so these only get a warning. */
export const LOGIN =
  /(\/\.(ssh|gnupg|kube|aws|azure|netrc|pgpass|git-credentials)|[/.]kubeconfig|\.tfstate)$/;

/** Formats that exist to hold a private key, and are encrypted. */
const KEY_STORE = /\.(p12|pfx|ppk|jks|keystore)$/;
/** Such a file may have certificates before its key, or be binary. */
const KEY_FILE = /\.(pem|key|der|p8)$/;
/** How the key files of PEM, OpenSSH, PGP, age and Google's service accounts begin. */
const KEY_START =
  /^\s*(-----BEGIN [A-Z0-9 ]*PRIVATE KEY|AGE-SECRET-KEY-1|\{\s*"type": ?"service_account")/m;
/** The bytes that are read of a key file, and of any other. */
const READ_SIZE = { keyFile: 64 << 10, other: 64 };

/** The first bytes of a file. */
export function headOf(file: string, length: number): Buffer {
  const head = Buffer.alloc(length);
  const fd = openSync(bytesOf(file), "r");
  try {
    return head.subarray(0, readSync(fd, head));
  } finally {
    closeSync(fd);
  }
}

const isPrivateDer = (key: Buffer): boolean =>
  (["pkcs8", "pkcs1", "sec1"] as const).some((type) => {
    try {
      return Boolean(createPrivateKey({ key, format: "der", type }));
    } catch {
      return false;
    }
  });

function isPrivateKey(file: string): boolean {
  if (!KEY_FILE.test(file))
    return KEY_STORE.test(file) || headOf(file, READ_SIZE.other).toString().search(KEY_START) === 0;
  const bytes = headOf(file, READ_SIZE.keyFile);
  return KEY_START.test(bytes.toString()) || isPrivateDer(bytes);
}

/**
 * Whether a path is of Git's own files, a .env file or a private key.
 * @param root the directory that `path` is in
 */
export const isSecret = (root: string, path: string, stats: Stats): boolean =>
  GIT_DIRECTORY.test(path) ||
  (!stats.isDirectory() && ENV_FILE.test(path)) ||
  (stats.isFile() && isPrivateKey(root + path));
