// The parts of names that clients leave to Kubernetes (k8s.io/apimachinery/pkg/util/rand
// and k8s.io/apiserver/pkg/storage/names).

/** No vowels, and no digits that look like them, so that no word comes out. */
const ALPHABET = "bcdfghjklmnpqrstvwxz2456789";
const SUFFIX_LENGTH = 5;
const LONGEST = 63;

/** Five random characters. They keep names apart, and are no secret. */
export function randomSuffix(): string {
  let text = "";
  for (let i = 0; i < SUFFIX_LENGTH; i++) text += ALPHABET[Math.floor(Math.random() * ALPHABET.length)];
  return text;
}

/** A name for a generateName, of which it keeps what leaves room for the rest. */
export const generateName = (prefix: string): string => prefix.slice(0, LONGEST - SUFFIX_LENGTH) + randomSuffix();

/** Spells a text in the same alphabet, each character by itself. */
export const safeEncode = (text: string): string => Array.from(text, (c) => ALPHABET[c.charCodeAt(0) % ALPHABET.length]).join("");
