// Generated name suffixes (k8s.io/apimachinery/pkg/util/rand and
// k8s.io/apiserver/pkg/storage/names).

/** The alphabet has no vowels or digits that resemble them, so that suffixes cannot spell words. */
const ALPHABET = "bcdfghjklmnpqrstvwxz2456789";
const SUFFIX_LENGTH = 5;
const MAX_LENGTH = 63;
const MAX_SUBDOMAIN_LENGTH = 253;

/** Five random characters. Not cryptographically secure. */
export function randomSuffix(): string {
  let text = "";
  for (let i = 0; i < SUFFIX_LENGTH; i++)
    text += ALPHABET[Math.floor(Math.random() * ALPHABET.length)];
  return text;
}

/** Appends a random suffix to the prefix, which is truncated to fit. */
export const generateName = (prefix: string): string =>
  prefix.slice(0, MAX_LENGTH - SUFFIX_LENGTH) + randomSuffix();

/** Cuts a name so that a hyphen or a dot can follow it. */
const truncateName = (name: string, length: number): string =>
  name.length > length ? name.slice(0, length).replace(/[-.]+$/, "") : name;

/** Derives an object's name from its owner's, which is truncated to leave room for the suffix. */
export const nameWithSuffix = (name: string | undefined, suffix: string): string =>
  truncateName(name ?? "", MAX_SUBDOMAIN_LENGTH - suffix.length) + suffix;

/** Maps each character into the alphabet (upstream's SafeEncodeString). */
export const safeEncode = (text: string): string =>
  Array.from(text, (c) => ALPHABET[c.charCodeAt(0) % ALPHABET.length]).join("");
