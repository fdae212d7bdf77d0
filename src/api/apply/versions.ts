// A manager's field paths refer to the API version that the manager used, so objects are converted
// to that version before comparison.
import type { MessageSchema } from "../schema.ts";
import { mergeTypeOf } from "./types.ts";
import { TypedError, validateTyped } from "./validate.ts";

type Json = Record<string, unknown>;

export interface VersionSchema {
  /** "apps/v1" */
  apiVersion: string;
  schema: MessageSchema;
  /** Paths that this endpoint does not write, such as "status" or "metadata.labels". */
  resetFields?: readonly string[];
}

/**
 * The versions of a kind besides the request's. Both methods can throw a {@link ConversionError}.
 */
export interface VersionConverter {
  /**
   * Looks up a version. Returns undefined if its field paths are the same as those of the request's
   * version.
   */
  find(apiVersion: string): VersionSchema | undefined;
  convert(object: Json, from: VersionSchema, to: VersionSchema): Json;
}

export class ConversionError extends Error {
  override name = "ConversionError";
}

/** Runs `work`, and prefixes the message of its ConversionError. */
export function withErrorContext<T>(prefix: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof ConversionError
      ? new ConversionError(`${prefix}: ${error.message}`)
      : error;
  }
}

/** An object that is converted at most once to each version. */
export class VersionedObject {
  readonly value: Json;
  readonly #version: VersionSchema;
  readonly #converter: VersionConverter | undefined;
  #converted: Map<string, VersionedObject> | undefined;

  constructor(value: Json, version: VersionSchema, converter: VersionConverter | undefined) {
    this.value = value;
    this.#version = version;
    this.#converter = converter;
  }

  /** Wraps another object of the same version. */
  withValue(value: unknown): VersionedObject {
    return new VersionedObject(value as Json, this.#version, this.#converter);
  }

  /** @throws {ConversionError} also if the result has a field that the version lacks */
  convertTo(version: VersionSchema): VersionedObject {
    if (version.apiVersion === this.#version.apiVersion) return this;
    this.#converted ??= new Map();
    let converted = this.#converted.get(version.apiVersion);
    if (converted) return converted;
    converted = new VersionedObject(
      this.#converter!.convert(this.value, this.#version, version),
      version,
      this.#converter,
    );
    try {
      validateTyped(mergeTypeOf(version.schema), converted.value);
    } catch (error) {
      throw error instanceof TypedError ? new ConversionError(error.message) : error;
    }
    this.#converted.set(version.apiVersion, converted);
    return converted;
  }
}
