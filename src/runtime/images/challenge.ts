// Parses WWW-Authenticate (RFC 9110, section 11.6.1).

export interface Challenge {
  /** In lower case. */
  readonly scheme: string;
  /** Names are in lower case. */
  readonly parameters: ReadonlyMap<string, string>;
}

const TOKEN = /[\w!#$%&'*+.^`|~-]+/;
/** Unquoted values have to be tokens, but servers also leave URLs unquoted. */
const VALUE = /"((?:[^"\\]|\\.)*)"|([^\s,]*)/;
/** A parameter or a scheme. Anything else, such as a token68, is skipped. */
const item = new RegExp(
  `(,?)\\s*(?:(${TOKEN.source})(?:\\s*=\\s*(?:${VALUE.source}))?|[^\\s,]*)`,
  "gy",
);

/**
 * The challenges of a header value, in order. Several header lines are one value, joined by commas.
 */
export function parseChallenges(header: string): Challenge[] {
  const challenges: { scheme: string; parameters: Map<string, string> }[] = [];
  for (const match of header.matchAll(item)) {
    const [, comma, name, quoted, bare] = match;
    if (name === undefined) continue;
    const value = quoted?.replace(/\\(.)/g, "$1") ?? bare;
    if (value !== undefined) challenges.at(-1)?.parameters.set(name.toLowerCase(), value);
    else if (comma || match.index === 0)
      challenges.push({ scheme: name.toLowerCase(), parameters: new Map() });
  }
  return challenges;
}
