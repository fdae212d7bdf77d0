// A manager's field paths refer to the API version that the manager used, so objects are converted to that version before comparison.
import type { MessageSchema } from "../schema.ts";
import { mergeTypeOf } from "./types.ts";
import { TypedError, validateTyped } from "./validate.ts";

type Json = Record<string, unknown>;

export interface Version {
  /** "apps/v1" */
  apiVersion: string;
  schema: MessageSchema;
  /** Paths that this endpoint does not write, such as "status" or "metadata.labels". */
  resetFields?: readonly string[];
}

/** The versions of a kind besides the request's. Both methods can throw a {@link ConversionError}. */
export interface OtherVersions {
  /** Looks up a version. Returns undefined if its field paths are the same as those of the request's version. */
  find(apiVersion: string): Version | undefined;
  convert(object: Json, from: Version, to: Version): Json;
}

export class ConversionError extends Error {
  override name = "ConversionError";
}

/** Runs `work`, and prefixes the message of its ConversionError. */
export function withErrorContext<T>(prefix: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof ConversionError ? new ConversionError(`${prefix}: ${error.message}`) : error;
  }
}

/** An object that is converted at most once to each version. */
export class Versioned {
  readonly value: Json;
  readonly #version: Version;
  readonly #others: OtherVersions | undefined;
  #converted: Map<string, Versioned> | undefined;

  constructor(value: Json, version: Version, others: OtherVersions | undefined) {
    this.value = value;
    this.#version = version;
    this.#others = others;
  }

  /** Wraps another object of the same version. */
  with(value: unknown): Versioned {
    return new Versioned(value as Json, this.#version, this.#others);
  }

  /** @throws {ConversionError} also if the result has a field that the version lacks */
  in(version: Version): Versioned {
    if (version.apiVersion === this.#version.apiVersion) return this;
    this.#converted ??= new Map();
    let converted = this.#converted.get(version.apiVersion);
    if (converted) return converted;
    converted = new Versioned(this.#others!.convert(this.value, this.#version, version), version, this.#others);
    try {
      validateTyped(mergeTypeOf(version.schema), converted.value);
    } catch (error) {
      throw error instanceof TypedError ? new ConversionError(error.message) : error;
    }
    this.#converted.set(version.apiVersion, converted);
    return converted;
  }
}
