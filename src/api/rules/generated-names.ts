// Generated name suffixes (k8s.io/apimachinery/pkg/util/rand and
// k8s.io/apiserver/pkg/storage/names).

/** The alphabet has no vowels or digits that resemble them, so that suffixes cannot spell words. */
const ALPHABET = "bcdfghjklmnpqrstvwxz2456789";
const SUFFIX_LENGTH = 5;
const MAX_LENGTH = 63;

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

/** Maps each character into the alphabet (upstream's SafeEncodeString). */
export const safeEncode = (text: string): string =>
  Array.from(text, (c) => ALPHABET[c.charCodeAt(0) % ALPHABET.length]).join("");
