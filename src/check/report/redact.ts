// Keeps the values of Secrets out of messages. The API server quotes some values that it refuses.
import type { KubeObject } from "../../api/object.ts";
import { isKind } from "../model/manifest.ts";

/** A shorter value would also match ordinary words, and is hidden only in its Secret's messages. */
const MIN_LENGTH = 6;
const HIDDEN = "<redacted>";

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
  const plain = leavesOf(stringData);
  const values = [
    ...encoded,
    ...decoded,
    ...plain,
    ...plain.map((value) => Buffer.from(value).toString("base64")),
  ];
  return values.flatMap((value) => [value.trim(), JSON.stringify(value).slice(1, -1)]);
}

export type Redact = (text: string, isAboutSecret?: boolean) => string;

export function redactorOf(objects: readonly KubeObject[]): Redact {
  // A user name is often also the application's name, and hiding that would reveal it.
  const names = new Set(
    objects.flatMap(({ metadata: { name = "" } }) => [name, ...name.split("-")]),
  );
  const secrets = objects.filter((object) => isKind(object, "/Secret"));
  const values = [...new Set(secrets.flatMap(valuesOf))]
    .filter((value) => value !== "" && !names.has(value))
    .sort((a, b) => b.length - a.length);
  const long = values.filter(({ length }) => length >= MIN_LENGTH);
  const short = new Set(values.filter(({ length }) => length < MIN_LENGTH));
  return (text, isAboutSecret) => {
    let result = text;
    for (const value of long) result = result.replaceAll(value, HIDDEN);
    if (!isAboutSecret) return result;
    return result
      .replace(/(?<=, got ).*|(?<=invalid character )'.*?'/g, HIDDEN)
      .replace(/[^\s"':,{}[\]()]+/g, (word) => (short.has(word) ? HIDDEN : word));
  };
}
