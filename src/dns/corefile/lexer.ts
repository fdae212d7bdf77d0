// Splits a Corefile into tokens (github.com/coredns/caddy/caddyfile, lexer.go).
import { ConfigError } from "../model/config.ts";

export interface Token {
  text: string;
  /** The line number, starting at 1. */
  line: number;
  /** Set for tokens of an imported file. */
  file?: string;
}

/** Environment variables: {$NAME} and {%NAME%}. */
const VARIABLE = /\{(?:\$(\w+)|%(\w+)%)\}/g;

/** Throws a ConfigError on an unterminated quoted string. */
export function tokenize(
  text: string,
  env: Readonly<Record<string, string | undefined>>,
  file?: string,
): Token[] {
  const tokens: Token[] = [];
  let line = 1;
  const add = (text: string, at: number) =>
    tokens.push({
      text: text.replace(VARIABLE, (_, a, b) => env[a ?? b] ?? ""),
      line: at,
      ...(file ? { file } : {}),
    });
  for (let i = 0; i < text.length;) {
    const c = text[i]!;
    if (c === "\n") {
      line++;
      i++;
    } else if (/\s/.test(c)) i++;
    else if (c === "#") while (i < text.length && text[i] !== "\n") i++;
    else if (c === '"') {
      const startLine = line;
      let word = "";
      for (i++; text[i] !== '"'; i++) {
        if (i >= text.length) throw new ConfigError(startLine, "unterminated quoted string", file);
        if (text[i] === "\\" && text[i + 1] === '"') i++;
        if (text[i] === "\n") line++;
        word += text[i];
      }
      i++;
      add(word, startLine);
    } else {
      const start = i;
      while (i < text.length && !/\s/.test(text[i]!)) i++;
      add(text.slice(start, i), line);
    }
  }
  return tokens;
}
