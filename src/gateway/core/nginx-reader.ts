// Reads the annotations of ingress-nginx, and tracks the unread annotations so that they can be
// reported as unsupported.
import type * as networking from "../../api/gen/networking/v1.ts";
import { NAME } from "../../rpc/http1/syntax.ts";
import { UnsupportedValue } from "../model/errors.ts";
import { compileTemplate, type Template } from "../model/template.ts";
import { toByteString } from "./matches.ts";

export const NGINX_PREFIX = "nginx.ingress.kubernetes.io/";

/**
 * The maximum length of a value that `regexValidator` accepts, because some validation regexes take
 * more than linear time.
 */
const MAX_LENGTH = 4096;

/** Parses an annotation value. Throws UnsupportedValue if the value is invalid. */
export type Parser<T> = (value: string) => T;

export class AnnotationReader {
  /** All annotations of the Ingress that nothing has read. */
  readonly unhandledAnnotations: Record<string, string>;
  readonly hasNginxAnnotations: boolean;
  readonly #annotations: Record<string, string>;
  readonly #warn: (message: string) => void;

  constructor(
    { metadata: { annotations = {} } }: networking.Ingress,
    warn: (message: string) => void,
  ) {
    this.unhandledAnnotations = { ...annotations };
    this.hasNginxAnnotations = Object.keys(annotations).some((key) => key.startsWith(NGINX_PREFIX));
    this.#annotations = { ...annotations };
    this.#warn = warn;
  }

  /** Returns the value without marking it as read. */
  peek(name: string): string | undefined {
    return this.#annotations[NGINX_PREFIX + name]?.trim() || undefined;
  }

  /**
   * Parses an annotation and marks it as read. If the value is invalid, throws an UnsupportedValue
   * that names the annotation.
   */
  getOrThrow<T>(name: string, parse: Parser<T>): T | undefined {
    const value = this.peek(name);
    this.markHandled(name);
    try {
      return value === undefined ? undefined : parse(value);
    } catch (error) {
      throw error instanceof UnsupportedValue
        ? new UnsupportedValue(`${NGINX_PREFIX}${name}: ${error.message}`)
        : error;
    }
  }

  /** Like `getOrThrow`, but records a warning and returns undefined if the value is invalid. */
  get<T>(name: string, parse: Parser<T>): T | undefined {
    try {
      return this.getOrThrow(name, parse);
    } catch (error) {
      if (!(error instanceof UnsupportedValue)) throw error;
      return void this.#warn(`Ignoring ${error.message}`);
    }
  }

  /** Hides these annotations from later reads, with a warning for each that is set. */
  ignore(names: readonly string[], reason: string): void {
    for (const name of names) {
      if (this.peek(name)) this.#warn(`Ignoring ${NGINX_PREFIX}${name}: ${reason}`);
      delete this.#annotations[NGINX_PREFIX + name];
    }
    this.markHandled(...names);
  }

  markHandled(...names: readonly string[]): void {
    for (const name of names) delete this.unhandledAnnotations[NGINX_PREFIX + name];
  }
}

export const regexValidator =
  (format: RegExp, expected: string): Parser<string> =>
  (value) => {
    if (value.length > MAX_LENGTH || !format.test(value))
      throw new UnsupportedValue(`${JSON.stringify(value.slice(0, 100))} is not ${expected}`);
    return value;
  };

/**
 * A parser that matches one of `choices` case-insensitively, and returns the choice as it is
 * spelled in `choices`.
 */
export const oneOf =
  <const T extends string>(...choices: readonly T[]): Parser<T> =>
  (value) => {
    regexValidator(
      new RegExp(`^(${choices.join("|")})$`, "i"),
      `one of ${choices.join(", ")}`,
    )(value);
    return choices.find((choice) => choice.toLowerCase() === value.toLowerCase())!;
  };

export const listOf =
  <T>(parse: Parser<T>): Parser<T[]> =>
  (value) =>
    value.split(",").flatMap((item) => (item.trim() ? [parse(item.trim())] : []));

export const bool: Parser<boolean> = (value) =>
  /^[1t]/i.test(regexValidator(/^([01tf]|true|false)$/i, "true or false")(value));
export const integer: Parser<number> = (value) =>
  Number(regexValidator(/^\d{1,15}$/, "a whole number")(value));
export const token: Parser<string> = regexValidator(NAME, "a valid name");
export const printable: Parser<string> = (value) =>
  toByteString(regexValidator(/^[^\p{Cc}]+$/u, "a single line")(value));
export const template: Parser<Template> = (value) => compileTemplate(toByteString(value));
