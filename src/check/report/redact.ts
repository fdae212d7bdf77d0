// Keeps the values of Secrets out of messages. The API server and Helm quote what they refuse.
import type { KubeObject } from "../../api/object.ts";
import { dataOf } from "../../api/rules/references/objects.ts";
import { referencesOf } from "../../api/rules/references/references.ts";
import { isKind } from "../model/manifest.ts";

/** A shorter value would also match ordinary words, and is hidden only in its Secret's messages. */
const MIN_LENGTH = 6;
const HIDDEN = "<redacted>";

const URL_PASSWORD = /(?<=:\/\/[^\s/:@]*:)[^\s/]+(?=@)/g;

const ENV_VALUE = /(?<=\.env\[[^\]]*\]\.value: expected string, got ).*/;

const leavesOf = (value: unknown): string[] =>
  typeof value === "object"
    ? Object.values(value ?? {}).flatMap(leavesOf)
    : value === undefined
      ? []
      : [String(value)];

function valuesOf(secret: KubeObject): string[] {
  const { data, stringData } = secret as { data?: unknown; stringData?: unknown };
  const encoded = leavesOf(data);
  const decoded = encoded.map((value) => Buffer.from(value, "base64").toString());
  // Without a space, YAML reads `{password:abc}` as one key.
  const inKeys = Object.keys(dataOf(secret)).flatMap((key) => /[:=](.+)/.exec(key)?.[1] ?? []);
  return [...encoded, ...decoded, ...inKeys, ...leavesOf(stringData)];
}

const LABEL_KEY = /^[a-z0-9.-]+\.(io|com)\/[a-z.-]+$/;
const SECRET_NAME = /pass|pwd|secret|token|key|credential|salt|dsn|licen[cs]e|connection|cookie/i;
/** These values say where a secret is, or how it is used. */
const PLAIN_NAME =
  /(name|names|namespace|path|file|dir|type|mode|ref|kind|image|repository|tag|policy|(topology|password|user|label)Key)$|existing|^key$/i;

/** A number under such a name is a setting, as in `keycloak.port` or `tokenTTL`. */
const QUANTITY_NAME = /^(port|replicas|count|size|length|bits|ttl|timeout|interval|seconds|days)$/i;

const lastWordOf = (name: string): string => name.split(/[_-]|(?<=[a-z])(?=[A-Z])/).at(-1)!;

/** Finds the secrets among Helm's values: by the name of a value or its parent, and in URLs. */
export function secretValuesIn(value: unknown, path: readonly string[] = []): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => secretValuesIn(item, path));
  if (typeof value === "object")
    return Object.entries(value ?? {}).flatMap(([key, item]) => {
      // As in a list of environment variables.
      const name = key === "value" ? String((value as { name?: unknown }).name ?? key) : key;
      return secretValuesIn(item, [...path, ...name.split(".")]);
    });
  if (value === undefined || typeof value === "boolean" || value === "") return [];
  if (typeof value === "number" && QUANTITY_NAME.test(lastWordOf(path.at(-1) ?? ""))) return [];
  const text = String(value);
  if (LABEL_KEY.test(text)) return [];
  const isNamed =
    path.slice(-2).some((name) => SECRET_NAME.test(name)) && !PLAIN_NAME.test(path.at(-1)!);
  const looksRandom = /^(?=.*[a-z])(?=.*[A-Z])(?=.*\d)\S{10,}$/.test(text);
  return isNamed || looksRandom ? [text] : (text.match(URL_PASSWORD) ?? []);
}

/** A value as it is, quoted and encoded, and each of its lines. */
const formsOf = (value: string): string[] => [
  value.trim(),
  JSON.stringify(value).slice(1, -1),
  Buffer.from(value).toString("base64"),
  ...value
    .split("\n")
    .map((line) => line.trim())
    .filter(({ length }) => length >= 2 * MIN_LENGTH),
];

function hide(text: string, values: readonly string[], hidesShort: boolean): string {
  const found = values
    .filter((value) => value !== "" && text.includes(value))
    .sort((a, b) => b.length - a.length);
  let result = text.replace(URL_PASSWORD, HIDDEN);
  for (const value of found)
    if (value.length >= MIN_LENGTH) result = result.replaceAll(value, HIDDEN);
  return hidesShort
    ? result.replace(/[^\s"':,{}[\]()]+/g, (word) => (found.includes(word) ? HIDDEN : word))
    : result;
}

/** Where the YAML parser, JSON Schema, Go's templates and `--set` quote a value or a part of one. */
const quotedByHelm: readonly RegExp[] = [
  /(?<=anchor ').*(?=' )/g,
  /(?<=!!\w+ `)[^`]*/g,
  /(?<=invalid map key: |unsupported map key of type: |can't iterate over |invalid character ).*/g,
  /(?<=': )['"].*['"](?= does not match| is not valid)/g,
  /(?<= is not valid \S+: ).*/g,
  /(?<=(?:imum|multipleOf): got )\S+(?=, want)/g,
  /(?<=failed parsing --set\S* data:? ).*/g,
  /(?<=(?:parsing|unable to cast|invalid duration|parse) )".*"/g,
  /(?<=cannot unmarshal number )\S+(?= into)/g,
  /(?<=invalid Yaml document separator: ).*/g,
];

/** For an error of Helm, which can come before any Secret is rendered. */
export function redactHelm(message: string, secrets: readonly string[]): string {
  const scrubbed = quotedByHelm.reduce((text, pattern) => text.replace(pattern, HIDDEN), message);
  // A default such as "secret" is also in the names of files and values, which stay.
  return scrubbed
    .split(/([\w./-]+\/templates\/[\w./:-]+|<\$?\.Values[\w.]*>)/)
    .map((part, index) => (index % 2 === 1 ? part : hide(part, secrets.flatMap(formsOf), true)))
    .join("");
}

export type Redact = (text: string, isAboutSecret?: boolean) => string;

/** @param secretValues further values to hide, which need not be in a Secret */
export function redactorOf(
  objects: readonly KubeObject[],
  secretValues: readonly string[] = [],
): Redact {
  // A user name is often also the application's name, and hiding that would reveal it.
  const names = new Set(
    objects.flatMap(({ metadata: { name = "" } }) => [name, ...name.split("-")]),
  );
  // A value under `secret:` often names a Secret or a key.
  const referenced = new Set(
    secretValues.length > 0
      ? objects.flatMap(referencesOf).flatMap(({ target, keys }) => [target.name, ...keys])
      : [],
  );
  const secrets = objects.filter((object) => isKind(object, "/Secret"));
  const all = new Set([
    ...secrets.flatMap(valuesOf),
    ...secretValues.filter((value) => !referenced.has(value)),
  ]);
  const values = [...all].filter((value) => !names.has(value.trim())).flatMap(formsOf);
  // A template can cut a value, as with `trunc 63`.
  const isPart = (quoted: string): boolean =>
    quoted.length >= MIN_LENGTH &&
    !names.has(quoted) &&
    values.some((value) => value.includes(quoted));
  return (text, isAboutSecret = false) => {
    const result = hide(text, values, isAboutSecret)
      .replace(ENV_VALUE, HIDDEN)
      .replace(/(?<=(?:value:|from|to) ")[^"]*/g, (quoted) => (isPart(quoted) ? HIDDEN : quoted));
    return isAboutSecret
      ? result.replace(/(?<=, got ).*|(?<=invalid character )'.*?'/g, HIDDEN)
      : result;
  };
}
