// Strictly parses kube-apiserver's configuration files (*.config.k8s.io).
import { type ParseOptions, parseDocument } from "../../api/config/documents.ts";
import { type Fields, validateShape } from "../../api/config/shape.ts";
import { isObject } from "../../api/equal.ts";

export interface ConfigKind extends ParseOptions {
  readonly kind: string;
  readonly group: string;
  /** The accepted API versions, newest first. All have the same fields. */
  readonly versions: readonly string[];
  readonly fields: Fields;
  /** Earlier names of the same format. */
  readonly aliases?: readonly { readonly apiVersion: string; readonly kind: string }[];
}

/** Parses YAML or JSON that has no kind. Throws if it is invalid. */
export function readFields<T>(text: string, fields: Fields): T {
  return validateShape<T>(parseDocument(text, { allowDuplicates: true }) ?? {}, fields, "reject");
}

/** Parses YAML or JSON of the given kind. Throws if it is invalid. */
export function readConfig<T>(
  text: string,
  { kind, group, versions, fields, aliases = [], ...options }: ConfigKind,
): T {
  const value = parseDocument(text, options);
  const given = isObject(value) ? value : {};
  const names = [...versions.map((v) => ({ apiVersion: `${group}/${v}`, kind })), ...aliases];
  if (!names.some((name) => name.kind === given.kind && name.apiVersion === given.apiVersion))
    throw new Error(
      `must be of kind ${kind} and apiVersion ${versions.map((v) => `${group}/${v}`).join(" or ")}, not of kind ${JSON.stringify(given.kind ?? "")} and apiVersion ${JSON.stringify(given.apiVersion ?? "")}`,
    );
  const { apiVersion: _, kind: __, ...rest } = given;
  return validateShape<T>(rest, fields, "reject");
}
