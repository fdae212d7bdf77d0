// The password hashes of htpasswd files, in the formats that nginx accepts, except DES.
import { createHash, timingSafeEqual } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { bcryptVerify } from "../../platform/crypto/bcrypt.ts";

/** The limits keep one check to about a quarter of a second. */
const MAX_BCRYPT_COST = 12;
const MAX_SHA_ROUNDS = 50_000;
const ROUNDS_PER_TURN = 250;
/**
 * bcrypt uses only the first 72 bytes of a password. Bun would pre-hash a longer password, so it is
 * truncated first.
 */
const BCRYPT_BYTES = 72;
const ALPHABET = "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/** The order in which crypt(3) encodes the bytes of each digest. */
const byteOrders = {
  md5: [0, 6, 12, 1, 7, 13, 2, 8, 14, 3, 9, 15, 4, 10, 5, 11],
  sha256: [
    0, 10, 20, 21, 1, 11, 12, 22, 2, 3, 13, 23, 24, 4, 14, 15, 25, 5, 6, 16, 26, 27, 7, 17, 18, 28,
    8, 9, 19, 29, 31, 30,
  ],
  sha512: [
    ...Array.from({ length: 63 }, (_, i) => Math.floor(i / 3) + 21 * ((Math.floor(i / 3) + i) % 3)),
    63,
  ],
} as const;

type Algorithm = keyof typeof byteOrders;
type Check = (password: Buffer) => Promise<boolean>;

const digest = (algorithm: string, ...parts: readonly (Uint8Array | string)[]): Buffer =>
  parts.reduce((hash, part) => hash.update(part), createHash(algorithm)).digest();

const isEqual = (a: Uint8Array | string, b: Uint8Array | string): boolean =>
  timingSafeEqual(digest("sha256", a), digest("sha256", b));
const repeated = (bytes: Uint8Array, length: number): Buffer => Buffer.alloc(length, bytes);
/** Returns the bits of a number, least significant first. */
const bitsOf = (n: number): boolean[] => (n === 0 ? [] : [n % 2 === 1, ...bitsOf(n >> 1)]);

/** The loop that MD5-crypt and SHA-crypt share. Returns the encoded digest. */
async function stretch(
  algorithm: Algorithm,
  first: Buffer,
  password: Buffer,
  salt: Buffer,
  rounds: number,
): Promise<string> {
  let last = first;
  for (let i = 0; i < rounds; i++) {
    if (i % ROUNDS_PER_TURN === 0) await nextTurn();
    last = digest(
      algorithm,
      i % 2 ? password : last,
      i % 3 ? salt : "",
      i % 7 ? password : "",
      i % 2 ? last : password,
    );
  }
  const bytes = Buffer.from(byteOrders[algorithm].map((at) => last[at]!));
  let text = "";
  for (let at = 0; at < bytes.length; at += 3) {
    const count = Math.min(3, bytes.length - at);
    for (let i = 0; i <= count; i++)
      text += ALPHABET[(bytes.readUIntBE(at, count) >> (6 * i)) & 63];
  }
  return text;
}

function md5Crypt(password: Buffer, magic: string, salt: Buffer): Promise<string> {
  const alternate = repeated(digest("md5", password, salt, password), password.length);
  const bits = Buffer.from(bitsOf(password.length).map((bit) => (bit ? 0 : password[0]!)));
  return stretch(
    "md5",
    digest("md5", password, magic, salt, alternate, bits),
    password,
    salt,
    1000,
  );
}

function shaCrypt(
  algorithm: Algorithm,
  password: Buffer,
  salt: Buffer,
  rounds: number,
): Promise<string> {
  const alternate = digest(algorithm, password, salt, password);
  const bits = bitsOf(password.length).map((bit) => (bit ? alternate : password));
  const first = digest(algorithm, password, salt, repeated(alternate, password.length), ...bits);
  const derived = (bytes: Buffer, times: number) =>
    repeated(digest(algorithm, repeated(bytes, bytes.length * times)), bytes.length);
  return stretch(
    algorithm,
    first,
    derived(password, password.length),
    derived(salt, 16 + first[0]!),
    rounds,
  );
}

/**
 * For each hash format, a pattern and a function that builds the password check, or returns
 * undefined if the cost exceeds the limit.
 */
const formats: readonly (readonly [RegExp, (...groups: string[]) => Check | undefined])[] = [
  [
    /^(\$(?:apr)?1\$)([^$]{0,8})\$(.{22})$/,
    (magic, salt, hash) => async (password) =>
      isEqual(await md5Crypt(password, magic, Buffer.from(salt)), hash),
  ],
  [
    /^\$([56])\$(?:rounds=(\d+)\$)?([^$]{0,16})\$(.{43,86})$/,
    (id, rounds = "5000", salt = "", hash = "") =>
      Number(rounds) > MAX_SHA_ROUNDS
        ? undefined
        : async (password) =>
            isEqual(
              await shaCrypt(
                id === "5" ? "sha256" : "sha512",
                password,
                Buffer.from(salt),
                Number(rounds),
              ),
              hash,
            ),
  ],
  [
    /^(\$2[aby]\$(\d\d)\$[./\w]{53})$/,
    (hash, cost) =>
      Number(cost) > MAX_BCRYPT_COST
        ? undefined
        : (password) => bcryptVerify(password.subarray(0, BCRYPT_BYTES), hash),
  ],
  [
    /^\{S?SHA\}(.+)$/,
    (encoded) => async (password) => {
      const bytes = Buffer.from(encoded, "base64");
      return isEqual(digest("sha1", password, bytes.subarray(20)), bytes.subarray(0, 20));
    },
  ],
  [
    /^\{PLAIN\}(.+)$/,
    (plain) => async (password) => isEqual(password, Buffer.from(plain, "latin1")),
  ],
];

export const SUPPORTED_HASHES = `apr1, MD5-crypt, SHA-crypt with up to ${MAX_SHA_ROUNDS} rounds, bcrypt with a cost of up to ${MAX_BCRYPT_COST}, SHA or SSHA`;

/** Returns undefined for a hash that is not supported. */
export function passwordCheck(hash: string): Check | undefined {
  for (const [format, check] of formats) {
    const groups = format.exec(hash);
    if (groups) return check(...groups.slice(1));
  }
  return undefined;
}
